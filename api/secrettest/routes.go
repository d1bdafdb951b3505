package secrettest

import (
	"bufio"
	"net/http"
	"slices"
	"strings"
	"testing"

	"github.com/drover-lb/drover/api/routes"
	"github.com/drover-lb/drover/internal/access"
)

// Request is a request that a route accepts.
type Request struct {
	Target string // instead of the path of the route's pattern, unless it is ""
	Body   string
}

// SearchRoutes searches the response of every route for every role except admin. requests has an entry for each route that is not a plain
// GET, by its ID; at least one role must succeed with it, because an error would not show what the route reveals.
func SearchRoutes(t *testing.T, table routes.Table, requests map[string]Request, send func(role, route, body string) (int, string)) {
	t.Helper()
	for _, route := range table {
		method, path, _ := strings.Cut(route.Pattern, " ")
		q := requests[route.ID]
		if q.Target != "" {
			path = q.Target
		}
		permitted, succeeded := false, false
		for _, role := range access.Roles() {
			if role == access.Admin {
				continue
			}
			status, body := send(string(role), method+" "+path, q.Body)
			Search(t, route.Pattern+" as "+string(role), body)
			if status != http.StatusForbidden && status != http.StatusOK {
				t.Logf("%s as %s: %d %s", route.Pattern, role, status, body)
			}
			permitted, succeeded = permitted || slices.Contains(route.Roles, role), succeeded || status == http.StatusOK
		}
		if permitted && !succeeded {
			t.Errorf("%s is not covered: add a request that succeeds for %s", route.Pattern, route.ID)
		}
	}
}

// SearchPage searches the live feed of the page at a URL until it has sent all parts.
func SearchPage(t *testing.T, url string, parts ...string) {
	t.Helper()
	r, err := http.NewRequestWithContext(t.Context(), http.MethodGet, url+"/live", nil)
	if err != nil {
		t.Fatal(err)
	}
	res, err := http.DefaultClient.Do(r)
	if err != nil {
		t.Fatal(err)
	}
	defer res.Body.Close() //nolint:errcheck // read only
	lines := bufio.NewScanner(res.Body)
	lines.Buffer(nil, 1<<20)
	for event := ""; len(parts) > 0 && lines.Scan(); {
		switch field, value, _ := strings.Cut(lines.Text(), ":"); field {
		case "event":
			event = strings.TrimSpace(value)
		case "data":
			Search(t, "the part "+event+" of the page", value)
			parts = slices.DeleteFunc(parts, func(p string) bool { return p == event })
		}
	}
	if len(parts) > 0 {
		t.Errorf("the page lacks %v: %v", parts, lines.Err())
	}
}
