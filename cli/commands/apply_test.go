package commands

import (
	"strings"
	"testing"
)

func TestDrainsOfAFileAreMarked(t *testing.T) {
	const file = "vips: [192.0.2.10]\nservices: []\nlisteners: [{address: 0.0.0.0, port: 80}]\nroutes: [{pool: app}]\n" +
		"pools: [{name: app, port: 80, real_servers: [{name: a1, address: 10.0.0.31}]}]\ndrained: [a1]\n"
	for command, want := range map[string]bool{"apply --end-drains": true, "restore": false} {
		d := newDirector(t, 200, `{"version": "1.2"}`)
		if status, _, errs := drover(t.Context(), file, strings.Fields(command+" --director "+d.url+" -")...); status != 0 {
			t.Fatalf("%s: status %d: %s", command, status, errs)
		}
		if got := strings.Contains(d.asked[0], "this drain follows the applied file: a1"); got != want {
			t.Errorf("%s sends %s", command, d.asked[0])
		}
	}
}

func TestRollbackRejectsAnEmptyVersion(t *testing.T) {
	d := newDirector(t, 200, `{"version": "1.2"}`)
	if status, _, errs := drover(t.Context(), "", "rollback", "--director", d.url, ""); status != 2 || len(d.asked) > 0 {
		t.Errorf("status %d: %s; requests: %q", status, errs, d.asked)
	}
}
