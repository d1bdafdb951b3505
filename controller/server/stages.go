package server

import (
	"context"
	"errors"
	"slices"

	"golang.org/x/sync/errgroup"
)

// part is the life of one part of a director. Each function may be nil.
type part struct {
	// start returns before the next part starts. It gets the context of run.
	start func(context.Context)
	// run runs in a goroutine until its context ends.
	run func(context.Context) error
	// vital makes an error of run stop all parts. The error of another part is only returned at the end.
	vital bool
	// release removes the state of the part from the kernel once run has returned. It is not called after a failure, so that the next
	// process finds that state.
	release func()
}

// task returns a function for [part] that does not fail.
func task(run func(context.Context)) func(context.Context) error {
	return func(ctx context.Context) error {
		run(ctx)
		return nil
	}
}

// stage has parts that stop at the same time.
type stage struct {
	parts    []part
	stopping func() // called when they begin to stop; may be nil
}

// stages lists the parts of a director in the order of their start.
type stages []stage

// run starts all parts, and waits until ctx ends or a vital part fails. It then stops the stages in reverse order: each runs until all
// parts of the later ones have ended. It returns the first error of each stage.
func (list stages) run(ctx context.Context) error {
	running, fail := context.WithCancelCause(ctx)
	defer fail(nil)
	var stops []func() error
	for _, s := range list {
		stops = append(stops, s.start(ctx, fail))
	}
	<-running.Done()
	var errs []error
	for _, stop := range slices.Backward(stops) {
		errs = append(errs, stop())
	}
	return errors.Join(errs...)
}

// start starts the parts of a stage, and returns a function that stops them. requested ends when a graceful shutdown is requested. fail is
// called with the error of a vital part.
func (s stage) start(requested context.Context, fail func(error)) (stop func() error) {
	ctx, cancel := context.WithCancel(context.WithoutCancel(requested))
	var group errgroup.Group
	for _, p := range s.parts {
		if p.start != nil {
			p.start(ctx)
		}
		group.Go(func() (err error) {
			if p.run != nil {
				err = p.run(ctx)
			}
			if err != nil && p.vital {
				fail(err)
			}
			<-ctx.Done()
			if p.release != nil && requested.Err() != nil {
				p.release()
			}
			return err
		})
	}
	return func() error {
		if s.stopping != nil {
			s.stopping()
		}
		cancel()
		return group.Wait()
	}
}
