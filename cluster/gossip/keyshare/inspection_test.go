package keyshare

import (
	"context"
	"errors"
	"log/slog"
	"testing"
	"testing/synctest"
	"time"

	"github.com/drover-lb/drover/cluster"
	"github.com/drover-lb/drover/cluster/tickets"
	"github.com/drover-lb/drover/internal/admin"
)

// program is an [External] server. Its fields are guarded by the lock of the server.
type program struct {
	server
	listens, withheld, ignoresKeys bool
}

func (p *program) change(f func()) {
	p.mu.Lock()
	defer p.mu.Unlock()
	f()
}

func (p *program) WriteTemporary() error {
	if !p.Missing() {
		return nil
	}
	return errors.Join(p.Withhold(true), p.Write(tickets.New(tickets.Version{}, tickets.DefaultPolicy, 0).Window()))
}

func (p *program) Withheld() (on bool) {
	p.change(func() { on = p.withheld || p.written == nil })
	return on
}

func (p *program) Withhold(on bool) error {
	p.change(func() { p.withheld = on })
	return nil
}

func (p *program) Address() string { return "127.0.0.1:443" }

func (p *program) Listens(context.Context) (on bool) {
	p.change(func() { on = p.listens })
	return on
}

func (p *program) Verify(context.Context) (o tickets.Observation, err error) {
	p.change(func() {
		if p.names == "" {
			o.Unverified = "no handshake"
		} else if p.ignoresKeys {
			err = errors.New("it issues no tickets")
		}
	})
	return o, err
}

func TestServerIsInspectedFirst(t *testing.T) {
	asks := errors.New("it asks")
	type step struct {
		what   string
		change func(*program) // nil: the agent restarts
		wait   time.Duration
		want   string
	}
	start := step{"it starts", func(p *program) { p.listens, p.names = true, "a.example" }, 2 * time.Second, "has them"}
	guarded := step{"it starts with client certificates", func(p *program) { p.names, p.conflict = "a.example", asks },
		2 * time.Second, "lacks them"}
	stop := func(p *program) { p.listens, p.names, p.conflict = false, "", nil }
	for name, steps := range map[string][]step{
		"a start": {start, {"it stops", stop, time.Minute, "unverified"}, {"the agent restarts", nil, time.Minute, "unverified"}, guarded},
		"client certificates": {guarded, {"it stops", stop, time.Minute, "lacks them"}, {"the agent restarts", nil, time.Minute, "lacks them"},
			guarded},
		"no handshake": {{"it listens", func(p *program) { p.listens = true }, 29 * time.Second, "lacks them"},
			{"30 s pass", func(*program) {}, 4 * time.Second, "unverified"}, {"the agent restarts", nil, 10 * time.Second, "unverified"}},
		"unused keys": {start, {"it ignores them", func(p *program) { p.ignoresKeys = true }, 35 * time.Second, "it issues no tickets"},
			{"it is repaired", func(p *program) { p.ignoresKeys = false }, 35 * time.Second, "has them"}},
	} {
		synctest.Test(t, func(t *testing.T) {
			w, p := newWorld(t, time.Hour), new(program)
			run := func() {
				w.join("w4", cluster.RealServer, func(n *cluster.Node) func(context.Context) {
					m := NewMember(n, names, w.now, slog.New(slog.DiscardHandler))
					m.Set("web", p)
					return m.Run
				})
			}
			run()
			for _, s := range append([]step{{"it does not run", func(*program) {}, time.Minute, "lacks them"}}, steps...) {
				if s.change == nil {
					w.stops["w4"]()
					run()
				} else {
					p.change(func() { s.change(p) })
				}
				time.Sleep(s.wait)
				if got := w.stateOf(p); got != s.want {
					t.Fatalf("%s: %s: got %q, want %q", name, s.what, got, s.want)
				}
			}
		})
	}
}

// stateOf describes the keys of w4, whose server is p.
func (w *world) stateOf(p *program) string {
	var member admin.TicketPoolMember
	for _, pool := range w.directors["d1"].List() {
		for _, m := range pool.Members {
			if m.Node == "w4" {
				member = m
			}
		}
	}
	var written *tickets.Window
	p.change(func() { written = p.written })
	switch shares := same(written, w.servers["w1"].keys()); {
	case written == nil:
		return "has no file"
	case !shares && !member.Current:
		return "lacks them"
	case member.Error != "":
		return member.Error
	case !shares || !member.Current:
		return "is listed wrongly"
	case member.Unverified != "":
		return "unverified"
	}
	return "has them"
}

func TestStartingServerIsInspectedAtOnce(t *testing.T) {
	for _, tc := range []struct {
		name, names string
		withheld    bool
		pause       time.Duration
		want        bool
	}{
		{"it does not run yet", "", false, inspectInterval, true},
		{"it waits for keys", "a.example", true, inspectInterval, true},
		{"it has keys", "a.example", false, inspectInterval, false},
		{"the last result is old", "a.example", false, maxRetry, true},
	} {
		synctest.Test(t, func(t *testing.T) {
			p := new(program)
			if err := errors.Join(p.WriteTemporary(), p.Withhold(tc.withheld)); err != nil {
				t.Fatal(err)
			}
			p.names = tc.names
			var i inspection
			i.update(t.Context(), p)
			time.Sleep(tc.pause)
			if got := i.update(t.Context(), p); got != tc.want {
				t.Errorf("%s: inspected again: %t, want %t", tc.name, got, tc.want)
			}
		})
	}
}
