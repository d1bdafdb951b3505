package tracker

import (
	"context"
	"fmt"

	"github.com/drover-lb/drover/internal/conf/clusterconf"
	"github.com/drover-lb/drover/internal/host/program"
)

// runScript runs the program of a tracker once, as its user and in a process group of its own, in which no process is left on return. The
// error contains the exit status and the first line of output.
func runScript(ctx context.Context, t *clusterconf.Tracker) error {
	cred, err := program.Credential(t.User, false)
	if err != nil {
		return fmt.Errorf("cannot be run as %q: %w", t.User, err)
	}
	ctx, cancel := context.WithTimeoutCause(ctx, t.Timeout, fmt.Errorf("not done after %s", t.Timeout))
	defer cancel()
	cmd := program.New(ctx, cred, nil, t.Command...)
	if err := cmd.Start(); err != nil {
		return fmt.Errorf("cannot be run: %w", err)
	}
	if err = cmd.Wait(); err == nil {
		return nil
	}
	if cause := context.Cause(ctx); cause != nil {
		err = cause
	}
	if words := cmd.Words(); words != "" {
		return fmt.Errorf("%w: %s", err, words)
	}
	return err
}
