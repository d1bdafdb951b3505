package uml

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"runtime"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sys/unix"
)

// Limits of [KeepBusy].
const (
	MaxLoops = 16
	MaxBusy  = 10 * time.Minute
)

// busyFile is the file in which a guest requests a load from the host. The host removes it when the load has started.
const busyFile = "busy.json"

const busyPoll = 50 * time.Millisecond

type busy struct {
	Loops int           `json:"loops"`
	For   time.Duration `json:"for"`
}

// KeepBusy runs a number of busy loops on each CPU of this machine, or, in a guest of [Run], on each CPU of its host. It returns after d or
// when ctx ends. The loops are threads of the process that called Run, so they cannot outlive it.
func KeepBusy(ctx context.Context, loops int, d time.Duration) error {
	if loops < 0 || loops > MaxLoops || d > MaxBusy {
		return fmt.Errorf("%d loops for %s exceed the limit of %d loops for %s", loops, d, MaxLoops, MaxBusy)
	}
	share := os.Getenv(envJob)
	if share == "" {
		spin(ctx, loops, d)
		return context.Cause(ctx)
	}
	if loops > 0 {
		if OnVirtualClock() {
			return errors.New("busy loops do not slow down a virtual clock; set DROVER_UML to the directory of Debian's kernel")
		}
		if err := writeJSON(share, busyFile, busy{loops, d}); err != nil {
			return err
		}
	}
	over := time.After(d)
	for begun := loops == 0; ; {
		select {
		case <-ctx.Done():
			return context.Cause(ctx)
		case <-over:
			if !begun {
				return errors.New("the host did not start the busy loops")
			}
			return nil
		case <-time.After(busyPoll):
			if !begun {
				_, err := os.Stat(filepath.Join(share, busyFile))
				begun = errors.Is(err, fs.ErrNotExist)
			}
		}
	}
}

// serveBusy handles the requests of the guest until ctx ends.
func serveBusy(ctx context.Context, share string) {
	t := time.NewTicker(busyPoll)
	defer t.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-t.C:
		}
		var b busy
		if readJSON(share, busyFile, &b) != nil || os.Remove(filepath.Join(share, busyFile)) != nil {
			continue // no request
		}
		spin(ctx, min(b.Loops, MaxLoops), min(b.For, MaxBusy))
	}
}

// spin runs busy loops on each CPU that this process may use.
func spin(ctx context.Context, loops int, d time.Duration) {
	ctx, cancel := context.WithTimeout(ctx, d)
	defer cancel()
	var all unix.CPUSet
	if unix.SchedGetaffinity(0, &all) != nil {
		return
	}
	threads := loops * all.Count()
	// One thread per loop, in addition to those for other goroutines.
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(runtime.GOMAXPROCS(0) + threads))
	end := time.Now().Add(d)
	var stop atomic.Bool
	var wg sync.WaitGroup
	for cpu := range len(all) * 64 {
		if !all.IsSet(cpu) {
			continue
		}
		for range loops {
			wg.Go(func() {
				runtime.LockOSThread() // never unlocked: the thread ends with its loop
				var one unix.CPUSet
				one.Set(cpu)
				_ = unix.SchedSetaffinity(0, &one)
				for n := 0; !stop.Load(); n++ {
					if n%(1<<20) == 0 && time.Now().After(end) { // works even if the timer is late
						return
					}
				}
			})
		}
	}
	<-ctx.Done()
	stop.Store(true)
	wg.Wait()
}
