package probe

import (
	"context"
	"errors"
	"fmt"
	"os/exec"
	"strconv"
	"strings"

	"github.com/drover-lb/drover/api/healthcheck"
	"github.com/drover-lb/drover/internal/host/program"
)

// script runs a program in its own process group, which is killed when ctx ends. Its environment consists of PATH and the destination of the
// probe, and its input is empty.
func (w *wire) script(ctx context.Context) (weight int, err error) {
	s := &w.target.Check.Script
	argv := strings.Split(s.Command, "\n")
	to := w.target.Place.To
	cred, err := program.Credential(s.User, true)
	if err != nil {
		return healthcheck.AsConfigured, &healthcheck.SetupError{Err: err}
	}
	env := []string{"DROVER_RIP=" + to.Addr().String(), "DROVER_PORT=" + strconv.Itoa(int(to.Port())), "DROVER_VIP=" + w.target.Place.VIP()}
	c := program.New(ctx, cred, env, argv...)
	if err = c.Start(); err == nil {
		err = c.Wait()
	} else {
		err = &healthcheck.SetupError{Err: err}
	}
	var exit *exec.ExitError
	switch {
	case ctx.Err() != nil:
		return healthcheck.AsConfigured, ctx.Err()
	case err == nil:
		return healthcheck.AsConfigured, nil
	case !errors.As(err, &exit):
		return healthcheck.AsConfigured, err
	}
	status := exit.ExitCode()
	if s.Dynamic && status >= 2 {
		return min(max(status-2, int(s.Min)), int(s.Max)), nil
	}
	if words := c.Words(); words != "" {
		return healthcheck.AsConfigured, fmt.Errorf("%w: %s", exit, words)
	}
	return healthcheck.AsConfigured, exit
}
