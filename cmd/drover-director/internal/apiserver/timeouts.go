package apiserver

import (
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"sync"
	"time"

	"github.com/drover-lb/drover/controller/spec"
	"github.com/drover-lb/drover/internal/admin"
	"github.com/drover-lb/drover/internal/gossip"
	"github.com/drover-lb/drover/internal/problem"
	"github.com/drover-lb/drover/ipvs"
	"github.com/drover-lb/drover/notify/sink"
)

// timeoutsInterval is how often the kernel's timeouts are compared with the specification.
const timeoutsInterval = 5 * time.Second

// KeepTimeouts applies the timeouts of the specification to the kernel until ctx ends. Timeouts that are not specified stay unchanged.
func (s *Server) KeepTimeouts(ctx context.Context) {
	tick := time.NewTicker(timeoutsInterval)
	defer tick.Stop()
	failed := ""
	for {
		err := s.applyTimeouts(ctx)
		if text := fmt.Sprint(err); err != nil && ctx.Err() == nil && text != failed {
			failed = text
			s.events.Add(slog.LevelError, sink.Timeouts, "failed to set the timeouts of connections: %v", err)
		} else if err == nil {
			failed = ""
		}
		select {
		case <-ctx.Done():
			return
		case <-tick.C:
		}
	}
}

func (s *Server) applyTimeouts(ctx context.Context) error {
	wanted, _ := s.specifications()
	s.knownTimeouts.Lock()
	defer s.knownTimeouts.Unlock()
	ctx, cancel := context.WithTimeout(ctx, timeoutsInterval)
	defer cancel()
	have, err := s.kernel.Timeouts(ctx)
	if err != nil && wanted.Timeouts == (ipvs.Timeouts{}) {
		return nil // a floating address needs no IPVS
	} else if err != nil {
		return err
	}
	problems := s.knownTimeouts.compare(s.director.Settings.Name, wanted.Timeouts, have)
	if err := gossip.Report(s.director.Node, "timeouts", problems...); err != nil {
		s.log.Warn("failed to report changed timeouts", "error", err)
	}
	want := missingTimeouts(wanted.Timeouts, have)
	if want == (ipvs.Timeouts{}) {
		return nil
	}
	if err := s.kernel.SetTimeouts(ctx, want); err != nil {
		return err
	}
	s.events.Add(slog.LevelInfo, sink.Timeouts, "timeouts of connections set as specified: %s", spec.FormatTimeouts(wanted.Timeouts))
	return nil
}

// knownTimeouts are the timeouts that this director has found at its start, or has set since. Hold the lock while using the kernel's.
type knownTimeouts struct {
	sync.Mutex
	ipvs.Timeouts
}

// override returns base with the timeouts of t other than 0.
func override(base, t ipvs.Timeouts) ipvs.Timeouts {
	return ipvs.Timeouts{TCP: cmp.Or(t.TCP, base.TCP), TCPFin: cmp.Or(t.TCPFin, base.TCPFin), UDP: cmp.Or(t.UDP, base.UDP)}
}

// compare returns a problem if another program has changed timeouts that are not specified, and so are not restored.
func (k *knownTimeouts) compare(node string, specified, have ipvs.Timeouts) []problem.Problem {
	k.Timeouts, have = override(override(have, k.Timeouts), specified), override(have, specified)
	if have == k.Timeouts {
		return nil
	}
	p := problem.TimeoutsChanged.New(problem.Details{
		Severity: problem.Notice, Text: "another program has changed the timeouts of connections on " + node,
		Cause: fmt.Sprintf("they are %s instead of %s", spec.FormatTimeouts(missingTimeouts(have, k.Timeouts)),
			spec.FormatTimeouts(missingTimeouts(k.Timeouts, have))),
		Fix: "add the intended timeouts to the specification, or set them with drover timeouts"})
	if have.TCP < k.TCP || have.TCPFin < k.TCPFin || have.UDP < k.UDP {
		p.Severity = problem.Degraded
	}
	return []problem.Problem{p}
}

// missingTimeouts returns the timeouts to set; 0 for those that match.
func missingTimeouts(want, have ipvs.Timeouts) (out ipvs.Timeouts) {
	if want.TCP != have.TCP {
		out.TCP = want.TCP
	}
	if want.TCPFin != have.TCPFin {
		out.TCPFin = want.TCPFin
	}
	if want.UDP != have.UDP {
		out.UDP = want.UDP
	}
	return out
}

// specifiedTimeouts returns an error if the specification has timeouts, which would override others.
func (s *Server) specifiedTimeouts() error {
	if wanted, _ := s.specifications(); wanted.Timeouts != (ipvs.Timeouts{}) {
		return admin.Refuse(400, "the specification has timeouts: %s; change them there, with drover apply or in the director's file",
			spec.FormatTimeouts(wanted.Timeouts))
	}
	return nil
}
