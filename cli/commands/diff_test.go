package commands

import (
	"encoding/json"
	"net/http"
	"path/filepath"
	"strings"
	"testing"

	"github.com/drover-lb/drover/api"
	"github.com/drover-lb/drover/internal/testutil/filetest"
)

// If the director lists no differences, drover diff compares locally, with the same rules.
func TestDiffWithoutListedChanges(t *testing.T) {
	const file = "vips: [192.0.2.10]\nservices: [{name: web, address: 192.0.2.10, port: 80, checks: tcp, real_servers: [10.0.0.1]}]\n"
	drained := strings.Replace(file, "10.0.0.1", `{address: 10.0.0.1, drain: {since: "2026-01-01T00:00:00Z"}}`, 1)
	doc, err := json.Marshal(api.Document{Content: drained, Replicated: true})
	if err != nil {
		t.Fatal(err)
	}
	for _, tc := range []struct {
		file   string
		status int
		want   string
	}{
		{file, 0, "# nothing to do\n# still drained: web/10.0.0.1"},
		{strings.Replace(file, "tcp", "http", 1), 1, "# + web: check: {type: http"},
	} {
		d := newDirector(t, http.StatusOK, `{"plan": "# nothing to do\n"}`, string(doc))
		status, out, errs := drover(t.Context(), tc.file, "diff", "--director", d.url, "-")
		if status != tc.status || !strings.Contains(out, tc.want) || errs != "" || !strings.Contains(d.asked[0], `"dry_run":true`) {
			t.Errorf("exit status %d, %q, %q; want %d, %q", status, out, errs, tc.status, tc.want)
		}
	}
}

func TestDiffOfTwoFiles(t *testing.T) {
	const (
		file        = "vips: [192.0.2.10]\nservices: [{name: web, address: 192.0.2.10, port: 80, real_servers: [10.0.0.1]}]\n"
		distributor = "listeners: [{address: 0.0.0.0, port: 80}]\nroutes: [{answer: 404}]\n"
		pooled      = "vips: [192.0.2.10]\nservices: [{name: web, address: 192.0.2.10, port: 80, scheduler: wrr, pool: blue}]\n"
	)
	t.Setenv("DROVER_DIRECTOR", "https://127.0.0.1:1") // without credentials, connecting would fail
	for _, tc := range []struct {
		name, old, next, options string
		status                   int
		want                     string
	}{
		{"only the text differs", file, "# a comment\n" + file, "--detailed-exit-code", 0, "# nothing to do"},
		{"another server", file, strings.Replace(file, "0.0.1]", "0.0.2]", 1), "", 1, "# + web: real server: 10.0.0.2"},
		{"detailed status", file, strings.Replace(file, "0.0.1]", "0.0.2]", 1), "--detailed-exit-code -o json", 7, `"changed": true`},
		{"files of distributors", distributor, strings.Replace(distributor, "404", "403", 1), "--detailed-exit-code", 7, "403"},
		{"the same pool", pooled, pooled, "", 0, "# nothing to do\n"},
		{"a canary", pooled, strings.Replace(pooled, "blue", "{blue: 95, green: 5}", 1), "", 1,
			"# the plan omits the effect on the members of pools blue, green\n"},
		{"invalid file", file, "vips: [", "--detailed-exit-code", 2, ""},
	} {
		t.Run(tc.name, func(t *testing.T) {
			old := filepath.Join(t.TempDir(), "old.yaml")
			filetest.Write(t, old, tc.old)
			status, out, errs := drover(t.Context(), tc.next, append([]string{"diff", old, "-"}, strings.Fields(tc.options)...)...)
			if status != tc.status || !strings.Contains(out, tc.want) {
				t.Errorf("exit status %d, %q, %q", status, out, errs)
			}
		})
	}
}

func TestDetailedExitCodeSeparatesErrors(t *testing.T) {
	for want, d := range map[int]*director{
		7: newDirector(t, http.StatusOK, `{"equal": false}`),
		1: newDirector(t, http.StatusUnauthorized, `{"error": "unknown token"}`),
	} {
		if status, _, errs := drover(t.Context(), "", "diff", "--detailed-exit-code", "--director", d.url); status != want {
			t.Errorf("exit status %d, %q; want %d", status, errs, want)
		}
	}
}
