package commands

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"sync"

	"github.com/urfave/cli/v2"

	"github.com/drover-lb/drover/api"
	"github.com/drover-lb/drover/api/drains"
	"github.com/drover-lb/drover/api/spec"
	"github.com/drover-lb/drover/api/spec/edit"
	"github.com/drover-lb/drover/internal/cmdline"
)

var (
	backupFlag = &cli.BoolFlag{Name: "backup", Usage: "give it clients only while no other server is healthy; --backup=false ends that"}
	resetFlag  = &cli.BoolFlag{Name: "reset", Usage: "for a member of a pool: first remove its weight, thresholds and --backup"}
)

// onlyListedOptions are the options of drover server edit that a member of a pool does not have.
var onlyListedOptions = []string{"name", "gatewaying", "ipip", "masquerading", "tun-type", "tun-port", "tun-nocsum", "tun-csum",
	"tun-remcsum"}

// serverEdit is a call of drover server edit.
type serverEdit struct {
	c       *cli.Context
	server  edit.ServerRef
	options func(*spec.RealServer) error
	// members returns the members that server refers to, by the endpoint of the service.
	members func() (map[string]spec.RealServer, error)
}

func editServer(ctx context.Context, c *cli.Context, d *api.Client) error {
	ref, one, server, err := serverOf(c)
	if err != nil {
		return err
	}
	if c.Bool("allow-absent") && (!one || server.Addr.IsValid()) {
		return cmdline.UsageErrorf(c, "--allow-absent needs SERVICE, and the name of the member")
	}
	e := serverEdit{c: c, server: server, members: membersOnce(ctx, d, server)}
	e.options, err = serverOptions(c)
	if err != nil {
		return err
	}
	return changeService(ctx, c, d, ref, func(s *spec.Spec) error {
		only, err := ref.Find(s)
		if one && err != nil {
			return err
		}
		found := false
		for i := range s.Services {
			if svc := &s.Services[i]; !one || svc == only {
				edited, err := e.inService(svc)
				if err != nil {
					return err
				}
				found = found || edited
			}
		}
		if found {
			return nil
		}
		return e.notFound(ctx, d, s, ref, one)
	})
}

// membersOnce returns a function that requests the members that server refers to at its first call.
func membersOnce(ctx context.Context, d *api.Client, server edit.ServerRef) func() (map[string]spec.RealServer, error) {
	return sync.OnceValues(func() (map[string]spec.RealServer, error) {
		served, err := d.QueryServices(ctx, api.ServiceQuery{Name: cmp.Or(server.Name, server.String()), ActiveOnly: true})
		if err != nil {
			return nil, err
		}
		return drains.Members(served, server), nil
	})
}

// inService edits the server in a service, and reports whether that has it.
func (e *serverEdit) inService(svc *spec.Service) (found bool, err error) {
	if i := e.server.Index(svc); i >= 0 {
		if e.c.Bool("reset") {
			return true, fmt.Errorf("service %q lists %s, but --reset is only for members of pools: set the options instead", svc.Name, e.server)
		}
		return true, e.options(&svc.RealServers[i])
	}
	if svc.Pool == "" {
		return false, nil
	}
	members, err := e.members()
	if err != nil {
		return false, err
	}
	name := e.server.Name
	if m, joined := members[svc.Endpoint()]; joined {
		name = m.Name
	} else if !e.c.Bool("allow-absent") && svc.Member(name) == (spec.MemberSettings{Name: name}) {
		return false, nil
	}
	return true, e.editMember(svc, name)
}

func (e *serverEdit) editMember(svc *spec.Service, name string) error {
	if i := slices.IndexFunc(onlyListedOptions, e.c.IsSet); i >= 0 {
		return fmt.Errorf("%s is a member of a pool, for which --%s does not apply: it has the name of its agent, and the forwarding of "+
			"service %q", name, onlyListedOptions[i], svc.Name)
	}
	m := svc.Member(name)
	if e.c.Bool("reset") {
		m = spec.MemberSettings{Name: name, Drain: m.Drain}
	}
	r := spec.RealServer{Backup: m.Backup}
	r.Weight, r.Upper, r.Lower = m.Weight, m.Upper, m.Lower
	if err := e.options(&r); err != nil {
		return err
	}
	m.Weight, m.HasWeight, m.Upper, m.Lower, m.Backup = r.Weight, m.HasWeight || e.c.IsSet("weight"), r.Upper, r.Lower, r.Backup
	svc.SetMember(m)
	return nil
}

// notFound returns the error for a server that no service has.
func (e *serverEdit) notFound(ctx context.Context, d *api.Client, s *spec.Spec, ref edit.Ref, one bool) error {
	if svc, err := ref.Find(s); !one || err != nil || svc.Pool == "" {
		return inServices(ref, one, e.server, func(r edit.Ref) edit.Change { return edit.EditServer(r, e.server, e.options) })(s)
	}
	var names []string
	if served, err := d.QueryServices(ctx, api.ServiceQuery{ActiveOnly: true}); err == nil {
		names = served.ServerNames()
	}
	hint := ""
	if e.server.Name != "" {
		hint = " (--allow-absent accepts a member that has yet to join)"
	}
	return fmt.Errorf("service %s has no real server %s%s%s", ref, e.server, hint, cmdline.DidYouMean(e.server.Name, names))
}
