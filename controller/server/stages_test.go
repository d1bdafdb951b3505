package server

import (
	"context"
	"errors"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"
)

// journal records the steps of parts.
type journal struct {
	mu    sync.Mutex
	steps []string
}

func (j *journal) add(step string) {
	j.mu.Lock()
	defer j.mu.Unlock()
	j.steps = append(j.steps, step)
}

// part returns a part that takes some time to stop.
func (j *journal) part(name string, stopTime time.Duration) part {
	return part{
		start: func(context.Context) { j.add("start " + name) },
		run: task(func(ctx context.Context) {
			<-ctx.Done()
			time.Sleep(stopTime)
			j.add("end " + name)
		}),
		release: func() { j.add("release " + name) },
	}
}

func TestStages(t *testing.T) {
	const (
		started  = "start hooks, start checks, start director, "
		graceful = "stopping, end director, release director, last hooks, end checks, release checks, end hooks, release hooks, release fence"
		failed   = "stopping, end director, last hooks, end checks, end hooks"
	)
	broken := errors.New("broken")
	for name, tc := range map[string]struct {
		other part // in the stage of the director
		want  string
		err   error
	}{
		"a shutdown":                     {part{}, "signal, " + graceful, nil},
		"a vital part has nothing to do": {part{run: task(func(context.Context) {}), vital: true}, "signal, " + graceful, nil},
		"a part fails":                   {part{run: func(context.Context) error { return broken }}, "signal, " + graceful, broken},
		"a vital part fails":             {part{run: func(context.Context) error { return broken }, vital: true}, failed, broken},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				var j journal
				ctx, cancel := context.WithCancel(t.Context())
				defer cancel()
				defer time.AfterFunc(time.Hour, func() { j.add("signal"); cancel() }).Stop()
				err := stages{
					{parts: []part{{release: func() { j.add("release fence") }}}},
					{parts: []part{j.part("hooks", time.Second), j.part("checks", 0)}, stopping: func() { j.add("last hooks") }},
					{parts: []part{j.part("director", time.Minute), tc.other}, stopping: func() { j.add("stopping") }},
				}.run(ctx)
				if want := strings.Split(started+tc.want, ", "); !slices.Equal(j.steps, want) || !errors.Is(err, tc.err) {
					t.Errorf("got  %q, %v\nwant %q, %v", j.steps, err, want, tc.err)
				}
			})
		})
	}
}
