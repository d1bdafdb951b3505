package configcheck

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/drover-lb/drover/api"
	"github.com/drover-lb/drover/api/doctor"
	"github.com/drover-lb/drover/api/spec"
	"github.com/drover-lb/drover/controller/director"
)

const (
	// askTimeout limits the request to the running director.
	askTimeout = 5 * time.Second
	// maxRevived limits the services in an error.
	maxRevived = 10
)

// checkRevivedLimits returns an error if the shortcut would step aside for a firewall rule that then breaks connections.
func (c *Checker) checkRevivedLimits(f *spec.File) error {
	if !f.Director.Shortcut || f.Director.ShortcutAlways {
		return nil
	}
	found := doctor.BypassedLimits(context.Background(), c.withStored(f))
	if len(found) == 0 || respectsFirewall(f.Director.Socket) { // then the rules already apply, and a restart changes nothing
		return nil
	}
	lines := []string{"the shortcut no longer bypasses the firewall's limits, so a restart would bring these rules into effect:"}
	for _, x := range found[:min(len(found), maxRevived)] {
		lines = append(lines, fmt.Sprintf("  %s: %s. Fix: %s", x.What, x.Breaks, x.Command))
	}
	lines = append(lines, "fix them, also in the firewall's files (drover doctor lists them all), or write shortcut: always to bypass them")
	return errors.New(strings.Join(lines, "\n"))
}

// withStored returns a file with the services that the director would serve, as far as they are known.
func (c *Checker) withStored(f *spec.File) *spec.File {
	if !f.Replicated {
		return f
	}
	stored, err := director.LoadStored(c.DataDir)
	if err != nil {
		return f
	}
	whole := *f
	whole.Spec = stored.Spec
	return &whole
}

// respectsFirewall reports whether a director listens on a socket, and has no shortcut that skips the firewall's limits.
func respectsFirewall(socket string) bool {
	ctx, cancel := context.WithTimeout(context.Background(), askTimeout)
	defer cancel()
	client, err := api.NewClient(socket)
	if err != nil || socket == "" {
		return false
	}
	st, err := api.GetCluster.Call(ctx, client)
	return err == nil && !slices.ContainsFunc(st.Shortcuts, func(s api.Shortcut) bool { return s.Node == st.Node && !s.RespectsFirewall })
}
