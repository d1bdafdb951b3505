package nginx

import (
	"fmt"
	"math/rand/v2"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/drover-lb/drover/distributor/route"
	"github.com/drover-lb/drover/internal/testutil/filetest"
)

type noFields struct{}

func (noFields) Field(string, int) ([]byte, bool) { return nil, false }

// chosen returns the index of the location that nginx selects for a path:
// https://nginx.org/en/docs/http/ngx_http_core_module.html#location.
func chosen(kinds, paths []string, path string) int {
	best := -1
	for i, k := range kinds {
		switch k {
		case "=":
			if path == paths[i] {
				return i
			}
		case "", "^~":
			if strings.HasPrefix(path, paths[i]) && (best < 0 || len(paths[i]) > len(paths[best])) {
				best = i
			}
		}
	}
	if best >= 0 && kinds[best] == "^~" {
		return best
	}
	for i, k := range kinds {
		if k == "~" || k == "~*" {
			e := paths[i]
			if k == "~*" {
				e = "(?i)" + e
			}
			if regexp.MustCompile(e).MatchString(path) {
				return i
			}
		}
	}
	return best
}

// The routes for any set of locations select the same ones as nginx.
func TestRoutesChooseLikeLocations(t *testing.T) {
	r := rand.New(rand.NewPCG(1, 2))
	prefixes := []string{"/", "/a", "/a/", "/a/b", "/a/b/", "/ab", "/b/", "/b/c", "/a/b.php"}
	expressions := []string{`\.php$`, `\.(css|js)$`, `^/a/`, `^/b`, `/c`, `^/a/b/.*\.php$`}
	requests := []string{"/", "/a", "/a/", "/ab", "/abc", "/a/b", "/a/b/", "/a/b/c", "/a/x.php", "/a/b/x.php", "/a/b.php", "/b", "/b/",
		"/b/c", "/b/c.css", "/x.JS", "/x.js", "/c", "/A/"}
	file := filepath.Join(t.TempDir(), "nginx.conf")
	compared, servers := 0, 400
	if testing.Short() {
		servers = 80
	}
	for range servers {
		var kinds, paths []string
		text := "server {\n listen 80;\n"
		seen := map[string]bool{}
		for range 1 + r.IntN(6) {
			kind := []string{"=", "", "", "^~", "~", "~*"}[r.IntN(6)]
			path := prefixes[r.IntN(len(prefixes))]
			if strings.HasPrefix(kind, "~") {
				path = expressions[r.IntN(len(expressions))]
			}
			key := kind + path
			if kind == "^~" { // nginx rejects both in one server
				key = path
			}
			if seen[key] {
				continue
			}
			seen[key] = true
			text += fmt.Sprintf(" location %s %s { return 200 %d; }\n", kind, path, len(kinds))
			kinds, paths = append(kinds, kind), append(paths, path)
		}
		filetest.Write(t, file, text+"}\n")
		s, err := Read(file)
		if err != nil {
			t.Fatal(err)
		}
		out, f, err := s.Document()
		if err != nil {
			t.Fatalf("%s\n%v", text, err)
		}
		table := route.New(f)
		for _, path := range requests {
			compared++
			i, why := table.Match(&route.Request{Method: []byte("GET"), Target: []byte(path), Host: []byte("x"), Fields: noFields{}})
			got := why.String()
			if i >= 0 {
				got = ""
				if a := f.Routes[i].Answer; a != nil && a.Body != "" {
					got = a.Body
				}
			}
			want := ""
			if at := chosen(kinds, paths, path); at >= 0 {
				want = fmt.Sprint(at)
			}
			if got != want {
				t.Fatalf("%s\n%s\n%s: got %q, nginx takes %q", text, out, path, got, want)
			}
		}
	}
	if 2*compared < 25*servers {
		t.Errorf("only %d requests were compared", compared)
	}
}
