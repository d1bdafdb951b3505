//go:build lab && soak

package examples

import (
	"cmp"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"go.yaml.in/yaml/v4"

	"github.com/drover-lb/drover/internal/testutil/filetest"
)

// variant is a scenario in testdata/clients for the hosts of the lab surge.
type variant struct {
	t   *testing.T
	dir string
}

// newVariant prepares a variant. values replaces the variables in its file.
func newVariant(t *testing.T, name string, values map[string]string) variant {
	t.Helper()
	v := variant{t, filepath.Join(t.TempDir(), name)}
	for _, from := range []string{"surge", "testdata/clients", "../packaging/fail2ban"} {
		if err := os.CopyFS(v.dir, os.DirFS(from)); err != nil {
			t.Fatal(err)
		}
	}
	var lab, changes struct {
		Hosts, Scenario []map[string]any
		Processes       map[string][]any `yaml:",omitempty"` // additional ones, by host
		Rest            map[string]any   `yaml:",inline"`
	}
	text := regexp.MustCompile(`\$[A-Z]+`).ReplaceAllStringFunc(v.read(name+".yaml"), func(name string) string { return values[name[1:]] })
	if err := cmp.Or(yaml.Unmarshal([]byte(v.read("lab.yaml")), &lab), yaml.Unmarshal([]byte(text), &changes)); err != nil {
		t.Fatal(err)
	}
	maps.Copy(lab.Rest, changes.Rest)
	for _, host := range lab.Hosts {
		run, _ := host["run"].([]any)
		host["run"] = append(run, changes.Processes[host["name"].(string)]...)
	}
	lab.Scenario = slices.Concat(lab.Scenario[:1], changes.Scenario) // the first step awaits the cluster
	merged, err := yaml.Marshal(lab)
	if err != nil {
		t.Fatal(err)
	}
	v.write("lab.yaml", string(merged))
	return v
}

func (v variant) read(name string) string { return filetest.Read(v.t, filepath.Join(v.dir, name)) }
func (v variant) write(name, text string) { filetest.Write(v.t, filepath.Join(v.dir, name), text) }

// prepare runs a command in the directory dir of this host.
func (v variant) prepare(dir string, command ...string) {
	v.t.Helper()
	cmd := exec.Command(command[0], command[1:]...)
	cmd.Dir = dir
	if out, err := cmd.CombinedOutput(); err != nil {
		v.t.Fatalf("%v\n%s", err, out)
	}
}

func (v variant) run() {
	v.t.Helper()
	out, status := labRun(v.t, nil, v.dir)
	v.t.Log(out)
	if status != 0 {
		v.t.Errorf("exit status %d", status)
	}
}

// Both directors and all open connections outlast each flood, and known clients still connect. FLOOD_TIME sets its length.
//
//test:soak-clients
func TestFloods(t *testing.T) {
	t.Parallel()
	for name, values := range map[string]map[string]string{
		"syn":            {"KIND": "syn", "TARGET": "10.0.0.100:7", "ENTRIES": "65s", "NEW": "200"},
		"syn-persistent": {"KIND": "syn", "TARGET": "10.0.0.100:80", "ENTRIES": "65s", "NEW": "200"},
		"synack":         {"KIND": "synack", "TARGET": "10.0.0.100:7", "ENTRIES": "65s", "NEW": "200"},
		"ack":            {"KIND": "ack", "TARGET": "10.0.0.100:7", "ENTRIES": "0s", "NEW": "0"}, // the entries last for 15 minutes
		"udp-persistent": {"KIND": "udp", "TARGET": "10.0.0.100:53", "ENTRIES": "0s", "NEW": "0"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			values["TIME"] = cmp.Or(os.Getenv("FLOOD_TIME"), "5m")
			v := newVariant(t, "flood", values)
			v.prepare(".", "go", "build", "-o", v.dir, "./testdata/flood")
			v.run()
		})
	}
}

//test:soak-clients
func TestFail2ban(t *testing.T) {
	t.Parallel()
	const token = "0123456789abcdef0123"
	v := newVariant(t, "fail2ban", nil)
	v.prepare(v.dir, "openssl", "req", "-x509", "-newkey", "ed25519", "-nodes", "-subj", "/CN=directors", "-keyout", "api.key",
		"-addext", "subjectAltName=IP:10.0.0.5,IP:10.0.0.6", "-out", "api.pem")
	v.write("token", token+"\n")
	v.write("users", "banner jail "+token+"\n")
	v.prepare(v.dir, "chmod", "600", "token", "users")
	for _, name := range []string{"d1.yaml", "d2.yaml"} {
		v.write(name, v.read(name)+`http: {tls: {listen: "0.0.0.0:9443", cert: api.pem, key: api.key, users_file: users}}`+"\n")
	}
	v.run()
}

// The log has the times.
//
//test:soak-clients
func TestManyBans(t *testing.T) { newVariant(t, "many", nil).run() }

// Bans are refused while d2 runs the previous release, whose programs are in the directory DROVER_FORMER.
//
//test:soak-upgrade
func TestBansAndUpgrades(t *testing.T) {
	former := os.Getenv("DROVER_FORMER")
	if former == "" {
		t.Skip("DROVER_FORMER is not set: run make soak-upgrade")
	}
	v := newVariant(t, "upgrade", nil)
	newKeys := strings.NewReplacer(", other_ports: closed", "", " clients: {allow: [198.51.100.0/24]},", "")
	for _, name := range []string{"d1.yaml", "d2.yaml"} {
		v.write(name, newKeys.Replace(v.read(name)))
	}
	director := regexp.MustCompile(`drover-director(\s+- --config\s+- d2.yaml\s+name: drover)`)
	v.write("lab.yaml", director.ReplaceAllString(v.read("lab.yaml"), filepath.Join(former, "drover-director")+"$1"))
	v.run()
}
