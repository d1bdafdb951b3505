package probe

import (
	"errors"
	"os/user"
	"testing"

	"github.com/drover-lb/drover/api/healthcheck"
	"github.com/drover-lb/drover/api/spec"
	"github.com/drover-lb/drover/internal/conf/checks"
	"github.com/drover-lb/drover/internal/testutil/nettest"
)

func TestSetupErrors(t *testing.T) {
	me, err := user.Current()
	if err != nil {
		t.Fatal(err)
	}
	script := func(command, name string) spec.Check {
		return spec.Check{Check: checks.Check{Kind: checks.ScriptKind, Script: checks.Script{Command: command, User: name}}}
	}
	for _, tc := range []struct {
		check spec.Check
		want  bool
	}{
		{script("/nowhere", me.Username), true},
		{script("/bin/true", "nobody-at-all"), true},
		{script("/bin/false", me.Username), false},
		{check(t, "{type: tls, server_name: a, ca: /nowhere}"), true},
		{check(t, "{type: https, server_name: a, ca: /nowhere, uri: '/?key=secret'}"), true},
		{check(t, "{type: tls, verify: false}"), false},
	} {
		_, err := new(Prober).Probe(t.Context(), healthcheck.Target{Check: tc.check, Place: spec.Place{To: nettest.Free(t)}}, 0)
		if _, got := errors.AsType[*healthcheck.SetupError](err); err == nil || got != tc.want {
			t.Errorf("%s: got %T: %v", tc.check.Kind, err, err)
		}
	}
}
