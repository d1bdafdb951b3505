package status

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/drover-lb/drover/api"
	"github.com/drover-lb/drover/api/spec"
	"github.com/drover-lb/drover/api/verdict"
	"github.com/drover-lb/drover/cli/output"
	"github.com/drover-lb/drover/cli/services"
	"github.com/drover-lb/drover/internal/admin"
	"github.com/drover-lb/drover/internal/admin/apiconn"
	"github.com/drover-lb/drover/internal/conf"
	"github.com/drover-lb/drover/internal/conf/distconf"
	"github.com/drover-lb/drover/internal/phrase"
)

// Host is the state of the daemons on a host without a director.
type Host struct {
	RealServer  *api.RealServer  `json:"real_server,omitempty"`
	Distributor *api.Distributor `json:"distributor,omitempty"`

	// Seen has the services and pools with this real server, as the directors report them; nil if that is unknown.
	Seen *api.Services `json:"real_server_services,omitempty"`

	// The verdicts of these daemons.
	RealServerVerdict, DistributorVerdict *admin.Verdict `json:"-"`

	pools *api.Services // of the distributor
}

// FetchAgent adds the state of an agent.
func (st *Host) FetchAgent(ctx context.Context, d *api.Client) error {
	agent, err := api.GetAgentStatus.Call(ctx, d)
	st.RealServer = &agent
	if err == nil {
		st.RealServerVerdict, err = api.GetVerdict.Call(ctx, d)
	}
	if err == nil && len(agent.Directors) > 0 {
		if seen, err := api.GetServices.Call(ctx, d); err == nil { // otherwise the verdict has the reason
			st.Seen = seen
		}
	}
	return err
}

// FetchDistributor adds the state of a distributor.
func (st *Host) FetchDistributor(ctx context.Context, d *api.Client) error {
	distributor, err := api.GetDistributorStatus.Call(ctx, d)
	st.Distributor = &distributor
	if err == nil {
		st.DistributorVerdict, err = api.GetVerdict.Call(ctx, d)
	}
	if err == nil {
		st.pools, err = api.GetServices.Call(ctx, d)
	}
	return err
}

// Verdict returns the worse of the verdicts of the host's daemons.
func (st *Host) Verdict() *admin.Verdict {
	if st.RealServerVerdict == nil || st.DistributorVerdict != nil && st.DistributorVerdict.Code() >= st.RealServerVerdict.Code() {
		return st.DistributorVerdict
	}
	return st.RealServerVerdict
}

// FetchHost queries the daemons that listen on these sockets. ok is false if there are none.
func FetchHost(ctx context.Context, agent, distributor string) (st *Host, ok bool, err error) {
	st = new(Host)
	for _, x := range []struct {
		socket, daemon string
		fetch          func(context.Context, *api.Client) error
	}{
		{agent, "drover-realserver", st.FetchAgent},
		{distributor, "drover-distributor", st.FetchDistributor},
	} {
		if !listening(x.socket) {
			continue
		}
		ok = true
		d, err := api.NewClient(x.socket)
		if err == nil {
			err = x.fetch(ctx, d)
		}
		var none *apiconn.NoResponseError
		if errors.As(err, &none) {
			return nil, true, err
		}
		if err != nil {
			return nil, true, fmt.Errorf("%s does not report its status: %w (systemctl status %s)", x.daemon, err, x.daemon)
		}
	}
	return st, ok, nil
}

// Stopped returns the daemons that are configured in a directory, but do not listen on their socket.
func Stopped(etc string) (out []string) {
	for _, name := range []string{"director", "realserver", "distributor"} {
		path := filepath.Join(etc, name+".yaml")
		if _, err := conf.Load(path, new(struct{})); err == nil || errors.Is(err, os.ErrNotExist) {
			continue // the installed starter files consist of comments, and any key is unknown here
		}
		if socket := socketOf(name, path); socket != "" && !listening(socket) {
			out = append(out, "drover-"+name)
		}
	}
	return out
}

// listening reports whether a daemon may be listening on a Unix socket. A killed daemon leaves its socket behind, which then refuses
// connections. Other errors, such as a missing permission or a full backlog, do not show that the daemon has ended.
func listening(socket string) bool {
	conn, err := net.DialTimeout("unix", socket, time.Second)
	if err == nil {
		_ = conn.Close()
	}
	return !errors.Is(err, os.ErrNotExist) && !errors.Is(err, syscall.ECONNREFUSED)
}

// socketOf returns the socket of a daemon, "" for none. If this user cannot read the daemon's file, it is the default.
func socketOf(name, path string) string {
	switch name {
	case "director":
		if f, err := spec.Load(path); err == nil {
			return f.Director.Socket
		}
		return spec.DefaultSocket
	case "distributor":
		if f, err := distconf.Load(path); err == nil {
			return f.Distributor.Socket
		}
		return distconf.DefaultSocket
	}
	return api.AgentSocket
}

func (st *Host) Print(w io.Writer, p output.Paint, wide bool, now time.Time) error {
	if st.RealServer != nil {
		if err := st.printRealServer(w, p, wide, now); err != nil {
			return err
		}
	}
	if st.Distributor != nil {
		if st.RealServer != nil {
			fmt.Fprintln(w)
		}
		return printDistributor(w, st.Distributor, &Director{Services: st.pools, Result: *st.DistributorVerdict, Paint: p, Wide: wide, Now: now})
	}
	return nil
}

func paintVerdict(p output.Paint, v *admin.Verdict) string {
	return p.With(verdict.Color(v.State), verdict.Text(v))
}

// printRealServer prints the VIPs of a real server, its problems, its state in the services, and the directors that it knows.
func (st *Host) printRealServer(w io.Writer, p output.Paint, wide bool, now time.Time) error {
	s, result, ready := st.RealServer, st.RealServerVerdict, 0
	for _, v := range s.VIPs {
		if v.Ready {
			ready++
		}
	}
	name := "real server"
	if s.Name != "" {
		name += " " + s.Name
	}
	if s.Pool != "" {
		name += ", pool " + strings.Join(s.AllPools(), ",")
	}
	fmt.Fprintf(w, "%s: %d of %s ready; %s\n", name, ready, phrase.Plural(len(s.VIPs), "VIP"), paintVerdict(p, result))
	printProblems(w, result, true)
	if len(s.VIPs) > 0 {
		t := output.Table{}
		t.Row("VIP", "STATE", "REMARK")
		for _, v := range s.VIPs {
			state := p.With("32", "ready")
			if !v.Ready {
				state = p.With("31", v.Phase)
			}
			t.Row(v.Address.String(), state, cmp.Or(v.Reason, "-"))
		}
		fmt.Fprintln(w)
		if err := t.Write(w); err != nil {
			return err
		}
	}
	if st.Seen != nil && len(st.Seen.All()) > 0 {
		_, _ = fmt.Fprintln(w)
		if err := services.Print(w, &api.Services{Services: st.Seen.All()}, wide, p, now); err != nil {
			return err
		}
	}
	var warnings []string
	for _, x := range s.Repairs {
		warnings = append(warnings, fmt.Sprintf("corrected %s ago: %s", output.Ago(now.Sub(x.When)), x.What))
	}
	if len(warnings) > 0 {
		fmt.Fprintf(w, "\nWARNING: %s\n", strings.Join(warnings, "\nWARNING: "))
	}
	var directors []string
	for _, d := range s.Directors {
		directors = append(directors, d.Name+" ("+d.State+")")
	}
	if slices.Sort(directors); len(directors) > 0 {
		fmt.Fprintf(w, "\ndirectors: %s; drover status there shows the services\n", strings.Join(directors, ", "))
	}
	_, err := fmt.Fprintf(w, "\ndrover-realserver %s, started %s ago\n", s.Version, output.Ago(now.Sub(s.Started)))
	return err
}

// printDistributor prints the problems of a distributor, and its pools like the services of a director.
func printDistributor(w io.Writer, d *api.Distributor, v *Director) error {
	var requests, failed uint64
	for _, r := range d.Routes {
		requests += r.Requests
		failed += r.Codes["5xx"]
	}
	fmt.Fprintf(w, "distributor: %s, %s (%d failed); %s\n", v.Result.Counts, phrase.Plural(int(requests), "request"), failed,
		paintVerdict(v.Paint, &v.Result))
	printProblems(w, &v.Result, v.Wide)
	if len(v.Services.Services) > 0 {
		fmt.Fprintln(w)
		if err := v.printServices(w, v.Result.State == admin.Healthy && !v.Wide); err != nil {
			return err
		}
	}
	notes := directReturnNotes(d.DirectReturn)
	for _, pid := range d.Replaced {
		notes = append(notes, fmt.Sprintf("process %d was replaced, and ends with its last connection", pid))
	}
	if len(notes) > 0 {
		_, _ = fmt.Fprintf(w, "\n%s\n", strings.Join(notes, "\n"))
	}
	_, err := fmt.Fprintf(w, "\ndrover-distributor %s, started %s ago; drover top shows the traffic\n", d.Version,
		output.Ago(v.Now.Sub(d.Started)))
	return err
}
