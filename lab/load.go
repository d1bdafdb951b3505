package lab

import (
	"context"
	"fmt"
	"math/rand/v2"
	"strings"
	"syscall"
	"time"

	"github.com/drover-lb/drover/internal/conf"
	"github.com/drover-lb/drover/lab/uml"
)

type (
	// Busy keeps the CPUs of the machine busy while the cluster is running.
	Busy struct {
		Loops int // per CPU
		For   time.Duration
	}
	// Stalls stops processes at random times and resumes them after a random delay, like a hypervisor does with a guest. The times depend on
	// the lab's seed, so that systems can be compared.
	Stalls struct {
		Refs     []string // one of them at a time
		For      time.Duration
		Min, Max time.Duration // duration of each stall
		Every    time.Duration // average time between stalls
	}
)

type rawBusy struct {
	Loops conf.Value `yaml:"loops"`
	For   conf.Value `yaml:"for"`
}

type rawStalls struct {
	Processes conf.List  `yaml:"processes"`
	For       conf.Value `yaml:"for"`
	Min       conf.Value `yaml:"min"`
	Max       conf.Value `yaml:"max"`
	Every     conf.Value `yaml:"every"`
}

func (b *builder) busy(r *conf.Reader, v conf.At[rawBusy]) Action {
	r.Required(v.V.Loops, "loops", v.Pos)
	r.Required(v.V.For, "for", v.Pos)
	return Busy{Loops: int(r.Int(v.V.Loops, "loops", 0, uml.MaxLoops, 1)), For: r.Duration(v.V.For, "for", time.Second, uml.MaxBusy, time.Second)}
}

func (b *builder) stalls(r *conf.Reader, v conf.At[rawStalls]) Action {
	if len(v.V.Processes) == 0 {
		r.Errorf(v.Pos, "processes", "is required: at least one HOST/PROCESS")
	}
	r.Required(v.V.For, "for", v.Pos)
	s := Stalls{Refs: b.processes(r, "processes", v.V.Processes).(Processes).Refs}
	s.For = r.Duration(v.V.For, "for", time.Second, maxTime, time.Second)
	s.Min = r.Duration(v.V.Min, "min", time.Millisecond, time.Minute, 100*time.Millisecond)
	s.Max = r.Duration(v.V.Max, "max", s.Min, time.Minute, max(s.Min, 2*time.Second))
	s.Every = r.Duration(v.V.Every, "every", 10*time.Millisecond, time.Minute, 2*time.Second)
	return s
}

func (b Busy) describe() string {
	return fmt.Sprintf("%d busy loops per CPU of the machine, for %s", b.Loops, b.For)
}
func (b Busy) fault() string { return b.describe() }

func (s Stalls) describe() string {
	return fmt.Sprintf("stall %s at random for %s to %s, for %s", strings.Join(s.Refs, " or "), s.Min, s.Max, s.For)
}
func (s Stalls) fault() string { return s.describe() }

// stalls runs the stalls, and returns their number and total duration.
func (r *run) stalls(ctx context.Context, s Stalls) (string, error) {
	rng := rand.New(rand.NewPCG(uint64(r.Seed), 1))
	between := func(a, b time.Duration) time.Duration { return a + time.Duration(rng.Int64N(int64(b-a)+1)) }
	over := time.After(s.For)
	n, stopped := 0, time.Duration(0)
	for {
		p := r.procs[s.Refs[rng.IntN(len(s.Refs))]]
		pause, stall := between(0, 2*s.Every), between(s.Min, s.Max)
		select {
		case <-time.After(pause):
		case <-over:
			return fmt.Sprintf("%d stalls, %s in all", n, round(stopped)), nil
		case <-ctx.Done():
			return "", context.Cause(ctx)
		}
		if err := p.signal(syscall.SIGSTOP); err != nil {
			return "", fmt.Errorf("%s: %w", p.Ref(), err)
		}
		select { // complete each stall: the next step requires running processes
		case <-time.After(stall):
		case <-ctx.Done():
		}
		if err := p.signal(syscall.SIGCONT); err != nil {
			return "", fmt.Errorf("%s: %w", p.Ref(), err)
		}
		n, stopped = n+1, stopped+stall
	}
}
