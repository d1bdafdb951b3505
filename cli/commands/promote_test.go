package commands

import (
	"fmt"
	"net/http"
	"strings"
	"testing"
)

func TestPromoteWaitsForStandby(t *testing.T) {
	state := func(holder, incomplete string) string {
		return fmt.Sprintf(`{"groups":[{"name":"default","active":%q}],"members":[{"name":"d2","incomplete":%s}]}`, holder, incomplete)
	}
	const atRisk = `{"received":5,"total":9,"at_risk":3}`
	lacks := []string{state("d1", atRisk)}
	started := func(holder string) string { return state(holder, `null,"sync":{"table":{"lacks_connections":true}}`) }
	for name, tc := range map[string]struct {
		options  string
		states   []string
		requests int
		promoted bool
		message  string
	}{
		"it becomes complete":     {"", []string{lacks[0], state("d1", "null")}, 3, true, ""},
		"the holder fails":        {"", []string{lacks[0], state("", atRisk)}, 3, true, ""},
		"it has just started":     {"", []string{started(""), started("d1"), lacks[0], state("d1", "null")}, 5, true, ""},
		"it has not joined":       {"--wait 0s", []string{started("d1")}, 1, false, "has not joined"},
		"no other one runs":       {"--wait 0s", []string{started("")}, 2, true, ""},
		"it stays incomplete":     {"--wait 0s", lacks, 1, false, "--break-connections"},
		"force does not go ahead": {"--wait 0s --force", lacks, 1, false, "5 of 9 entries"},
		"the option does":         {"--break-connections", lacks, 1, true, ""},
		"after a wait":            {"--wait 0s --break-connections", lacks, 2, true, "3 established connections may break"},
		"it gets no datagrams":    {"", []string{state("d1", `{},"sync":{"table":{"silent_holders":["d1"]}}`)}, 2, true, "incomplete"},
		"agents restore all":      {"--wait 0s", []string{state("d1", "{}")}, 2, true, "persistent clients"},
	} {
		d := newDirector(t, http.StatusOK, tc.states...)
		status, _, errs := drover(t.Context(), "", strings.Fields("promote d2 --director "+d.url+" "+tc.options)...)
		promoted := strings.Contains(fmt.Sprint(d.asked), "POST /v1/handover")
		if promoted != tc.promoted || (status == 0) != promoted || len(d.asked) != tc.requests || !strings.Contains(errs, tc.message) {
			t.Errorf("%s: exit status %d, %q, after %q", name, status, errs, d.asked)
		}
	}
}
