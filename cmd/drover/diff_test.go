package main

import (
	"encoding/json"
	"net/http"
	"strings"
	"testing"

	"github.com/drover-lb/drover/cmd/internal/api"
)

// A director of an earlier version returns no differences, so drover diff compares locally, with the same rules.
func TestDiffWithEarlierDirector(t *testing.T) {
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
