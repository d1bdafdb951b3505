// Package routetrace explains which route and server of a distributor handle a request.
package routetrace

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"math"
	"net"
	"slices"
	"strconv"
	"text/tabwriter"
	"time"

	"github.com/drover-lb/drover/api"
	"github.com/drover-lb/drover/distributor/balance"
	"github.com/drover-lb/drover/distributor/route"
	"github.com/drover-lb/drover/internal/conf"
	"github.com/drover-lb/drover/internal/conf/distconf"
)

// Trace is the output of drover route.
type Trace struct {
	Listener string   `json:"listener"`
	Refused  string   `json:"refused,omitempty"` // the reason, as a keyword
	Status   int      `json:"status,omitempty"`  // of a response that the distributor generates itself
	Route    string   `json:"route,omitempty"`
	Position int      `json:"position,omitempty"` // of the route in the file, from 1
	Location string   `json:"location,omitempty"`
	Target   string   `json:"target,omitempty"` // the target that the pool receives, if it differs from the request's
	Pool     string   `json:"pool,omitempty"`
	Balance  string   `json:"balance,omitempty"`
	Servers  []Server `json:"servers,omitempty"`
	Readings []header `json:"readings"`

	open bool // servers can announce themselves, and none is known
}

// AskServerStates adds the states of the servers if a distributor on this host knows them.
func (w *Trace) AskServerStates(ctx context.Context, socket string) {
	if socket == "" || len(w.Servers) == 0 {
		return
	}
	d, err := api.NewClient(socket)
	if err != nil {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, Timeout)
	defer cancel()
	have, err := api.GetDistributorStatus.Call(ctx, d)
	if err != nil {
		return // no distributor runs, or this user may not query it
	}
	for _, p := range have.Pools {
		for _, s := range p.Servers {
			for i := range w.Servers {
				if p.Name == w.Pool && s.Address == w.Servers[i].Address {
					w.Servers[i].State = s.State
				}
			}
		}
	}
	w.shareAmongUp()
}

// shareAmongUp gives the shares of servers that are not up to the others, if there are any.
func (w *Trace) shareAmongUp() {
	serves := func(s *Server) bool { return s.State == "" || s.State == "up" }
	total := 0.0
	for i := range w.Servers {
		if serves(&w.Servers[i]) {
			total += w.Servers[i].Percent
		}
	}
	if total == 0 || !slices.ContainsFunc(w.Servers, func(s Server) bool { return !serves(&s) }) {
		return
	}
	for i := range w.Servers {
		if s := &w.Servers[i]; serves(s) {
			s.Percent = math.Round(10_000*s.Percent/total) / 100
		} else {
			s.Percent = 0
		}
	}
}

func (w *Trace) Print(out io.Writer) error {
	t := tabwriter.NewWriter(out, 0, 0, 2, ' ', 0)
	fmt.Fprintf(t, "listener\t%s\n", w.Listener)
	switch {
	case w.Refused != "":
		what := "closed"
		if w.Status > 0 {
			what = strconv.Itoa(w.Status)
		}
		fmt.Fprintf(t, "refused\t%s: %s\n", what, refusals[w.Refused])
	default:
		fmt.Fprintf(t, "route\t%d: %s\n", w.Position, w.Route)
	}
	switch {
	case w.Location != "":
		fmt.Fprintf(t, "redirect\t%d to %s\n", w.Status, w.Location)
	case w.Status > 0 && w.Refused == "":
		fmt.Fprintf(t, "answer\t%d\n", w.Status)
	case w.Pool != "":
		if w.Target != "" {
			fmt.Fprintf(t, "target\t%s\n", w.Target)
		}
		fmt.Fprintf(t, "pool\t%s, by %s\n", w.Pool, w.Balance)
		if len(w.Servers) == 0 && w.open {
			fmt.Fprintf(t, "server\twhose agent has \"pool: %s\"\n", w.Pool)
		} else if len(w.Servers) == 0 {
			fmt.Fprintf(t, "server\tnone: 503\n")
		}
		for _, s := range w.Servers {
			name := cmp.Or(s.Name, s.Address)
			if name != s.Address {
				name += " " + s.Address
			}
			if s.Percent < 100 {
				name += fmt.Sprintf(", %.3g%% of them", s.Percent)
			}
			if s.State != "" {
				name += ", " + s.State
			}
			fmt.Fprintf(t, "server\t%s\n", name)
		}
	}
	if err := t.Flush(); err != nil {
		return err
	}
	for _, r := range w.Readings {
		if len(w.Readings) > 1 {
			fmt.Fprintf(out, "\nread as %s: %s\n", r.Path, cmp.Or(r.Route, "no route"))
		} else if len(r.Misses) > 0 {
			fmt.Fprintln(out, "\nnot taken")
		}
		for _, m := range r.Misses {
			fmt.Fprintf(t, "  %d: %s\t%s\n", m.Position, m.Route, m.Why)
		}
		if err := t.Flush(); err != nil {
			return err
		}
	}
	return nil
}

type Server struct {
	Name    string  `json:"name"`
	Address string  `json:"address"`
	Percent float64 `json:"percent"`         // share of such requests; without State, while all servers are up
	State   string  `json:"state,omitempty"` // up, down, failed or off, as reported by the distributor on this host
}

type header struct {
	Path   string     `json:"path,omitempty"`
	Route  string     `json:"route,omitempty"`
	Misses []mismatch `json:"misses,omitempty"`
}

type mismatch struct {
	Route    string `json:"route"`
	Position int    `json:"position"`
	Why      string `json:"why"`
}

func Explain(file *distconf.File, r *route.Request) Trace {
	e := route.New(file).Explain(file, r)
	l := &file.Listeners[r.Listener]
	out := Trace{Listener: fmt.Sprintf("%s %s", l.Protocol, l.Address), Readings: []header{}}
	for _, reading := range e.Readings {
		read := header{Path: reading.Path}
		if reading.Route >= 0 {
			read.Route = file.Routes[reading.Route].Name
		}
		for _, m := range reading.Misses {
			read.Misses = append(read.Misses, mismatch{file.Routes[m.Route].Name, m.Route + 1, conf.ShowHosts(m.Why)})
		}
		out.Readings = append(out.Readings, read)
	}
	if e.Refusal != route.None {
		out.Refused = e.Refusal.String()
		if l.Protocol.Requests() {
			out.Status = e.Refusal.Status()
		}
		return out
	}
	rt := &file.Routes[e.Route]
	out.Route, out.Position = rt.Name, e.Route+1
	switch {
	case rt.Redirect != nil:
		location, ok := r.AppendLocation(nil, rt.Redirect)
		if out.Status, out.Location = rt.Redirect.Status, string(location); !ok {
			out.Refused, out.Status, out.Location = route.BadHost.String(), route.BadHost.Status(), ""
		}
	case rt.Answer != nil && !l.Protocol.Requests():
		out.Refused = "blocked"
	case rt.Answer != nil:
		out.Status = rt.Answer.Status
	default:
		if l.Protocol.Requests() {
			if target, _, ok := r.AppendTarget(nil, rt); !ok {
				out.Refused, out.Status = route.AmbiguousPath.String(), route.AmbiguousPath.Status()
				return out
			} else if string(target) != string(r.Target) {
				out.Target = string(target)
			}
		}
		p := &file.Pools[rt.Pool]
		out.Pool, out.Balance, out.Servers, out.open = p.Name, string(p.Balance), Shares(p, r), p.Port != 0 && len(p.Servers) == 0 && file.Cluster == nil
	}
	return out
}

// Shares returns the servers that can receive such a request while all are up.
func Shares(p *distconf.Pool, r *route.Request) (out []Server) {
	if key, ok := hashKey(p, r); ok {
		allUp := *p
		allUp.FailClosed = false
		if i, how := balance.New(&allUp, nil).Picker().Pick(0, 0, key, -1); how == balance.Picked {
			s := &p.Servers[i]
			return []Server{{Name: s.Name, Address: s.Endpoint().String(), Percent: 100}}
		}
		return nil
	}
	weight := 0
	for i := range p.Servers {
		weight += p.Servers[i].Weight
	}
	for i := range p.Names {
		weight += p.Names[i].Weight
	}
	add := func(s *distconf.Server, address string) {
		if s.Weight > 0 {
			percent := math.Round(10_000*float64(s.Weight)/float64(weight)) / 100
			out = append(out, Server{Name: s.Name, Address: address, Percent: percent})
		}
	}
	for i := range p.Servers {
		add(&p.Servers[i], p.Servers[i].Endpoint().String())
	}
	for i := range p.Names { // each represents all of its addresses
		n := &p.Names[i]
		add(&n.Server, net.JoinHostPort(n.Host, strconv.Itoa(int(n.Address.Port()))))
	}
	return out
}

// hashKey returns the key of a request, and whether the file alone shows which server that selects.
func hashKey(p *distconf.Pool, r *route.Request) (key uint64, ok bool) {
	if p.Balance != distconf.Hashed || len(p.Names) > 0 {
		return 0, false
	}
	return r.Key(&p.Hash)
}

// refusals explains why requests are rejected.
var refusals = map[string]string{
	"no_route":       "no route matches",
	"bad_host":       "the host is missing, or is neither a host name nor an address",
	"host_mismatch":  "the target and the Host field name different hosts",
	"bad_target":     "the path is not valid in a request",
	"ambiguous_path": "servers interpret this path differently, and the interpretations match different routes",
	"blocked":        "a route with a 4xx answer matches the connection",
	"misdirected":    "a route restricts this host by server_name, and the handshake has another name",
	"other_listener": "client_auth or server_name restricts this host on another listener, and the route does not name this one",
}

// Timeout limits a query to a distributor.
const Timeout = time.Second
