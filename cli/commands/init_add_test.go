package commands

import (
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/drover-lb/drover/internal/conf/keyring"
	"github.com/drover-lb/drover/internal/testutil/filetest"
)

func initSet(t *testing.T) {
	t.Chdir(t.TempDir())
	t.Setenv("DROVER_DIRECTOR", filepath.Join(t.TempDir(), "none.sock"))
	before := installedDir
	installedDir = "etc"
	t.Cleanup(func() { installedDir = before })
	const line = "init --vip 10.0.0.100 --directors 10.0.0.11,10.0.0.12 --servers 10.0.0.11,10.0.0.13,10.0.0.14 s"
	if status, _, errs := drover(t.Context(), "", strings.Fields(line)...); status != 0 {
		t.Fatal(errs)
	}
}

func filesOfSet(t *testing.T) map[string]string {
	paths, _ := filepath.Glob("s/*/*")
	out := make(map[string]string)
	for _, path := range paths {
		if !strings.HasSuffix(path, ".json") {
			out[strings.TrimPrefix(path, "s/10.0.0.")] = filetest.Read(t, path)
		}
	}
	return out
}

func TestInitAdds(t *testing.T) {
	initSet(t)
	for _, tc := range []struct {
		args string
		want map[string]string // a part of each file that changes
	}{
		{"--servers 10.0.0.15", map[string]string{"15/cluster.key": filetest.Read(t, "s/10.0.0.11/cluster.key"),
			"15/realserver.yaml": "pool: web\ncluster:\n  name: web4\n  address: 10.0.0.15\n" +
				"  key_file: cluster.key\n  join: [10.0.0.11, 10.0.0.12]"}},
		{"--servers 10.0.0.15,web1=10.0.0.11", nil},
		{"--servers db=10.0.0.12 --pool web,db", map[string]string{
			"12/realserver.yaml": "[web, db]\ncluster:\n  name: db\n  address: '10.0.0.12:7947"}},
		{"--distributors 10.0.0.11", map[string]string{"11/realserver.yaml": "pool: [web, distributors]\n",
			"11/distributor.yaml": "name: web1-distributor\n  address: '10.0.0.11:7948'"}},
		{"--distributors 10.0.0.11", nil},
		{"--distributors 10.0.0.16", map[string]string{"16/cluster.key": "", "16/realserver.yaml": "pool: distributors\n",
			"16/distributor.yaml": "name: proxy1-distributor"}},
	} {
		before := filesOfSet(t)
		status, out, errs := drover(t.Context(), "", strings.Fields("init --add -o json s "+tc.args)...)
		if status != 0 || decodeReport(t, out).Changed != (tc.want != nil) {
			t.Fatalf("%s: exit status %d, %s%s", tc.args, status, errs, out)
		}
		after := filesOfSet(t)
		maps.DeleteFunc(after, func(path, text string) bool { return before[path] == text })
		if !maps.EqualFunc(after, tc.want, strings.Contains) {
			t.Errorf("%s: changed files:\n%q\nwant\n%q", tc.args, after, tc.want)
		}
	}
	if st, err := os.Stat("s/10.0.0.15/cluster.key"); err != nil || st.Mode().Perm() != 0o600 {
		t.Errorf("the key: %v, %v", st, err)
	}
	files, _ := filepath.Glob("s/*/*.yaml")
	if status, out, errs := drover(t.Context(), "", slices.Concat([]string{"validate"}, files)...); status != 0 {
		t.Errorf("%s%s", out, errs)
	}
}

func TestInitAddKeepsEdits(t *testing.T) {
	const path = "s/10.0.0.14/realserver.yaml"
	for before, after := range map[string]string{
		"pool: web # mine\nweight: 3":       "pool: [web, distributors] # mine\nweight: 3",
		"pool: [ web, 'db' ]\r\n# mine":     "pool: [ web, 'db', distributors ]\r\n# mine",
		"pool:\n  - web\n  # x\n  - db # y": "pool:\n  - web\n  # x\n  - db # y\n  - distributors",
	} {
		initSet(t)
		text := filetest.Read(t, path)
		filetest.Write(t, path, strings.Replace(text, "pool: web", before, 1))
		status, out, errs := drover(t.Context(), "", "init", "--add", "--distributors", "10.0.0.14", "s")
		if got := filetest.Read(t, path); status != 0 || got != strings.Replace(text, "pool: web", after, 1) {
			t.Errorf("exit status %d, %s\n%s", status, errs, got)
		}
		if !strings.Contains(out, "drover restart realserver\n") || strings.Contains(out, "cluster.key") {
			t.Errorf("instructions:\n%s", out)
		}
	}
}

func TestInitAddRejects(t *testing.T) {
	initSet(t)
	before := filesOfSet(t)
	for args, want := range map[string]string{
		"--add s":                                        "needs --servers or --distributors",
		"--add --servers 10.0.0.20 missing":              "name the directory",
		"--add --servers 10.0.0.20 .":                    "has no HOST/director.yaml",
		"--add --servers 10.0.0.20,10.0.0.100 s":         "is a virtual IP",
		"--add --servers director1=10.0.0.20 s":          "another node is called director1",
		"--add --servers a=10.0.0.20,a=10.0.0.21 s":      "another node is called a",
		"--add --servers other=10.0.0.14 s":              "already has the agent web3",
		"--add --servers 10.0.0.20 --pool Web s":         "each name must be",
		"--add --servers 10.0.0.20 --directors 10.0.0.9": "only for a new cluster",
		"--distributors 10.0.0.20 other":                 "needs --add",
	} {
		status, _, errs := drover(t.Context(), "", strings.Fields("init "+args)...)
		if status != 2 || !strings.Contains(errs, want) || !maps.Equal(filesOfSet(t), before) {
			t.Errorf("%s: exit status %d, %s", args, status, errs)
		}
	}
}

func TestInitAddsNoRetiredKey(t *testing.T) {
	current := []byte("0123456789abcdef")
	writeCurrent := func(t *testing.T, path string) {
		if err := keyring.WriteFile(path, [][]byte{current}); err != nil {
			t.Fatal(err)
		}
	}
	for name, install := range map[string]func(t *testing.T, address string){
		"installed files": func(t *testing.T, address string) {
			if err := os.MkdirAll("etc", 0o700); err != nil {
				t.Fatal(err)
			}
			filetest.Write(t, "etc/director.yaml", strings.ReplaceAll(filetest.Read(t, "s/10.0.0.11/director.yaml"), "10.0.0.11", address))
			writeCurrent(t, "etc/cluster.key")
		},
		"running director": func(t *testing.T, address string) {
			cluster := `{"node": "director1", "label": "drover", "members": [{"name": "director1", "address": "` + address + `:7946"}]}`
			keys := `[{"node": "director1", "keys": ["` + keyring.Fingerprint(current) + `"]}]`
			t.Setenv("DROVER_DIRECTOR", newDirector(t, 200, cluster, keys, cluster, keys).url)
		},
	} {
		t.Run(name, func(t *testing.T) {
			initSet(t)
			install(t, "10.9.9.9")
			if status, _, errs := drover(t.Context(), "", "init", "--add", "--servers", "10.0.0.15", "s"); status != 0 {
				t.Errorf("on a host of another cluster: %s", errs)
			}
			install(t, "10.0.0.11")
			before := filesOfSet(t)
			status, _, errs := drover(t.Context(), "", "init", "--add", "--servers", "10.0.0.16", "s")
			if status != 2 || !strings.Contains(errs, "s/10.0.0.11/cluster.key has the retired key") || !maps.Equal(before, filesOfSet(t)) {
				t.Errorf("after a rotation: %d, %s", status, errs)
			}
			writeCurrent(t, "s/10.0.0.11/cluster.key")
			if status, _, errs := drover(t.Context(), "", "init", "--add", "--servers", "10.0.0.16", "s"); status != 0 {
				t.Errorf("with the current key: %s", errs)
			}
		})
	}
}
