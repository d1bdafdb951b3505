package apiserver_test

import (
	"encoding/json"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/drover-lb/drover/internal/admin"
	"github.com/drover-lb/drover/internal/problem"
	"github.com/drover-lb/drover/internal/testutil/filetest"
	"github.com/drover-lb/drover/internal/testutil/polltest"
)

// An invalid line appears in the verdict and the events, and the other users keep their access.
func TestInvalidLineInUsersFile(t *testing.T) {
	s := newSite(t)
	users := filepath.Join(filepath.Dir(s.ca), "users")
	filetest.Write(t, users, "operator Carol Smith\n"+filetest.Read(t, users))
	polltest.Until(t, "the verdict has the line", func() bool {
		var v admin.Verdict
		status, body := s.send(s.url, "viewer", "GET /v1/verdict", "")
		if err := json.Unmarshal([]byte(body), &v); err != nil || status != 200 {
			t.Fatalf("%d %s", status, body)
		}
		return slices.ContainsFunc(v.Problems, func(p problem.Problem) bool {
			return p.Code == "access" && p.Severity == admin.Degraded && strings.Contains(p.Text, users+":1: ")
		})
	})
	polltest.Until(t, "an event has the line", func() bool {
		return slices.ContainsFunc(s.server.Events(), func(e admin.Event) bool { return strings.Contains(e.Text, users+":1: ") })
	})
}
