package commands

import (
	"strings"
	"testing"

	"github.com/drover-lb/drover/internal/cmdline"
)

func TestTopCommand(t *testing.T) {
	g := newRegistry(t, site)
	g.services = someServices()
	for args, want := range map[string]string{
		"top":                  "top: not a terminal: try drover top -n 1",
		"top --interval 1ms":   "top: --interval (1ms) must be between 100ms and 1h0m0s",
		"top -n -1":            "top: --count (-1) must be at least 1",
		"top --sort colour":    `top: --sort ("colour") must be one of: name, connections, packets, bytes, requests, active`,
		"top --interval often": `--interval "often": not a duration`,
	} {
		if status, out, errs := drover(t.Context(), "", words(args)...); status != 2 || out != "" || !strings.HasPrefix(errs, "drover: "+want) {
			t.Errorf("%s: %d, %q, %q", args, status, out, errs)
		}
	}
	status, out, errs := drover(t.Context(), "", words("top -n 2 --interval 100ms")...)
	if status != 0 || errs != "" || strings.Count(out, "drover top  ") != 2 || strings.Count(out, "  web5  10.") != 2 {
		t.Errorf("%d, %q\n%s", status, errs, out)
	}
	t.Setenv("DROVER_DIRECTOR", "/nowhere/d.sock")
	if status, _, errs := drover(t.Context(), "", words("top -n 1")...); status != cmdline.ExitNoDirector {
		t.Errorf("%d, %q", status, errs)
	}
}
