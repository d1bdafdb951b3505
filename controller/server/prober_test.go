package server

import (
	"net/netip"
	"os/user"
	"testing"

	"github.com/drover-lb/drover/api/healthcheck"
	"github.com/drover-lb/drover/api/healthcheck/probe"
	"github.com/drover-lb/drover/api/spec"
	"github.com/drover-lb/drover/internal/conf/checks"
)

func TestScriptGetsNoZoneFromAnAgent(t *testing.T) {
	me, err := user.Current()
	if err != nil {
		t.Fatal(err)
	}
	g := guardedProber{new(probe.Prober), func() *spec.File { return &spec.File{Director: spec.Options{Scripts: true}} }}
	check := spec.Check{Check: checks.Check{Kind: checks.ScriptKind,
		Script: checks.Script{User: me.Username, Command: "/bin/sh\n-c\ntest $DROVER_RIP = ::1"}}}
	to := netip.MustParseAddrPort("[::1%text]:80")
	if _, err := g.Probe(t.Context(), healthcheck.Target{Check: check, Place: spec.Place{To: to}}, 0); err != nil {
		t.Error(err)
	}
}
