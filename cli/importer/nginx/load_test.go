package nginx

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/drover-lb/drover/internal/testutil/filetest"
)

// loaded returns the directives at path, followed by the problems of its includes, or the error.
func loaded(path string) string {
	l, list, err := open(path)
	if err != nil {
		return err.Error()
	}
	parts := []string{flat(list)}
	for _, problem := range l.missing {
		parts = append(parts, problem.Error())
	}
	return strings.Join(parts, " ")
}

func TestLoad(t *testing.T) {
	for name, tc := range map[string]struct{ text, suffix string }{
		"negation":                {"include acl/[!_]*;", "*;deny|all;"},
		"hidden file":             {"include acl/*;", "*;deny|all;"},
		"broken link":             {"include sites/*;", "run the import where the configuration is complete"},
		"broken link to a module": {"include modules-enabled/*;", "*;"},
		"wildcard in a copy":      {"include /etc/nginx/*.acl;", "deny|all;"},
		"Latin-1 after a BOM":     {"\ufeff# f\xfcr\na;", "a;"},
		"Latin-1 in a realm":      {"auth_basic B\xfcro;", "auth_basic|B\xfcro;"},
		"two encodings":           {"# f\xfcr\na {\nlocation /büro {} }", "a{location|/büro{};};"},
		"Latin-1 in a path":       {"a {\nlocation /b\xfcro {} }", ":2: is not UTF-8, and not only in comments: save the file as UTF-8"},
		"long string in Lua":      {"a_by_lua_block { f([[^[^}]+]]) } b;", "a_by_lua_block{};b;"},
		"long comment in Lua":     {"a_by_lua_block { --[=[\n]] {\n]=] } b;", "a_by_lua_block{};b;"},
		"lines of a long string":  {"a_by_lua_block { [[\n\n]] } ;", `:3: unexpected ";"`},
		"endless long string":     {"a_by_lua_block { [[ }", `:1: the Lua block has no closing "}"`},
	} {
		t.Run(name, func(t *testing.T) {
			dir := filepath.Dir(filetest.Temp(t, "nginx.conf", tc.text))
			filetest.Write(t, dir+"/acl/a", "deny all;")
			filetest.Write(t, dir+"/acl/.a", "allow all;")
			filetest.Write(t, dir+"/a.acl", "deny all;")
			for _, links := range []string{dir + "/sites", dir + "/modules-enabled"} {
				filetest.Write(t, links+"/a", "")
				if err := os.Symlink("gone", links+"/b"); err != nil {
					t.Fatal(err)
				}
			}
			if got := loaded(dir); !strings.HasSuffix(got, tc.suffix) {
				t.Errorf("got %s, want it to end with %s", got, tc.suffix)
			}
		})
	}
}

func TestIncludesOfASiteAreInTheParentDirectory(t *testing.T) {
	dir := t.TempDir()
	filetest.Write(t, dir+"/sites/a", "include acl/*;")
	filetest.Write(t, dir+"/acl/a", "deny all;")
	t.Chdir(dir + "/sites")
	for name, path := range map[string]string{"file": "a", "working directory": ".", "trailing slash": dir + "/sites/"} {
		t.Run(name, func(t *testing.T) {
			if got := loaded(path); got != "include|acl/*;deny|all;" {
				t.Errorf("got %s", got)
			}
		})
	}
}

func TestDirectoryHasOpenButNotHiddenFiles(t *testing.T) {
	path := filetest.Temp(t, "site", "a;")
	filetest.Write(t, filepath.Dir(path)+"/.site.swp", "\x00")
	f, err := os.OpenFile(path, os.O_WRONLY, 0)
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	if got := loaded(filepath.Dir(path)); got != "a;" {
		t.Errorf("got %s", got)
	}
}

func TestWildcardsReachTheParentOnlyFromASite(t *testing.T) {
	for name, pattern := range map[string]string{"relative": "*.acl", "absolute": "/etc/nginx/*.acl", "subdirectory": "acl.d/*"} {
		for _, c := range []struct {
			name, file, block string
			found             bool
		}{
			{"main file", "nginx/nginx.conf", "http", false},
			{"main file with another name", "nginx/production.conf", "events {} stream", false},
			{"main file that includes events", "other/production.conf", "include events.conf; stream", false},
			{"included stream block", "conf.d/db.stream", "stream", true},
			{"included http block", "main.d/web.conf", "http", true},
			{"site next to a main file of includes", "split/shop.conf", "server", false},
			{"site", "conf.d/shop.conf", "server", true},
			{"site with the name of the main file", "conf.d/nginx.conf", "server", true},
		} {
			t.Run(name+" in a "+c.name, func(t *testing.T) {
				dir := t.TempDir()
				filetest.Write(t, dir+"/"+c.file, c.block+" { include "+pattern+"; }")
				filetest.Write(t, dir+"/split/nginx.conf", "include main.d/*;")
				filetest.Write(t, dir+"/other/events.conf", "events {}")
				filetest.Write(t, dir+"/split/main.d/http", "http {}")
				filetest.Write(t, dir+"/a.acl", "deny all;")
				filetest.Write(t, dir+"/acl.d/a", "deny all;")
				if got := loaded(dir + "/" + c.file); !strings.Contains(got, "include|"+pattern) || strings.Contains(got, "deny|all") != c.found {
					t.Errorf("got %s; want the rule of the parent directory: %t", got, c.found)
				}
			})
		}
	}
}

func TestMainFileAmongSitesDoesNotHideTheirIncludes(t *testing.T) {
	dir := t.TempDir()
	filetest.Write(t, dir+"/conf.d/nginx.conf.bak", "events {} stream {}")
	filetest.Write(t, dir+"/conf.d/site.conf", "server { include snippets/deny*.conf; }")
	filetest.Write(t, dir+"/snippets/deny.conf", "deny all;")
	if got := loaded(dir + "/conf.d"); !strings.Contains(got, "deny|all") {
		t.Errorf("the included rule is missing: %s", got)
	}
}
