package nginx

import (
	"os"
	"strings"
	"testing"

	"github.com/drover-lb/drover/cli/importer/importtest"
	"github.com/drover-lb/drover/internal/testutil/filetest"
)

func TestPathsStartFromTheIncludingMainFile(t *testing.T) {
	for name, pattern := range map[string]string{"wildcard": "acl/*", "file": "acl/a", "standard path": "/etc/nginx/acl/*"} {
		for _, c := range []struct{ name, file, block, imported string }{
			{"site two levels down", "conf.d/tcp/db.conf", "server", "conf.d/tcp/db.conf"},
			{"directory two levels down", "conf.d/tcp/db.conf", "server", "conf.d/tcp"},
			{"link into the tree", "conf.d/tcp/db.conf", "server", "../link"},
			{"block with the name of the main file", "stream/nginx.conf", "stream", "stream"},
			{"site next to other rules", "sites/db.conf", "server", "sites/db.conf"},
			{"main file below another", "nginx.conf", "events {} stream", "."},
			{"site below another instance", "nginx.conf", "server", "nginx.conf"},
		} {
			t.Run(name+" in a "+c.name, func(t *testing.T) {
				dir := realPath(t.TempDir())
				filetest.Write(t, dir+"/nginx.conf", "events {}")
				filetest.Write(t, dir+"/acl/a", "allow all;")
				filetest.Write(t, dir+"/copy/nginx.conf", "events {} include stream/*; stream { include conf.d/*/*; include sites/*; }")
				filetest.Write(t, dir+"/copy/acl/a", "deny all;")
				filetest.Write(t, dir+"/copy/sites/acl/a", "allow all;")
				filetest.Write(t, dir+"/copy/"+c.file, c.block+" { include "+pattern+"; }")
				if err := os.Symlink("copy/"+c.file, dir+"/link"); err != nil {
					t.Fatal(err)
				}
				l, list, err := open(dir + "/copy/" + c.imported)
				if err != nil {
					t.Fatal(err)
				}
				if got := flat(list); !strings.Contains(got, "deny|all") || strings.Contains(got, "allow|all") {
					t.Errorf("got %s, want only the rule of its own instance", got)
				}
				if got, want := (&translator{loader: l}).absolute("a.pem"), dir+"/copy/a.pem"; got != want {
					t.Errorf("got %s, want %s", got, want)
				}
			})
		}
	}
}

func TestWildcardInAnUnknownDirectoryIsReported(t *testing.T) {
	for name, c := range map[string]struct {
		text     string
		reported bool
	}{
		"site":               {"server { include acl/*; return 204; }", true},
		"no directory":       {"server { include *.acl; return 204; }", true},
		"existing directory": {"server { include " + t.TempDir() + "/*.acl; return 204; }", false},
		"main file":          {"events {} http { server { include acl/*; return 204; } }", false},
	} {
		t.Run(name, func(t *testing.T) {
			if r := importtest.Import(t, Read, c.text); strings.Contains(r.Text, "matches no file") != c.reported {
				t.Errorf("want a report: %t, got:\n%s", c.reported, r.Text)
			}
		})
	}
}
