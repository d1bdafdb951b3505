package commands

import (
	"encoding/json"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/urfave/cli/v2"

	"github.com/drover-lb/drover/internal/testutil/filetest"
)

// withoutReport has the commands that need no change report. An entry includes the subcommands.
var withoutReport = []string{
	// They change nothing.
	"status", "explain", "events", "checks", "top", "members", "history", "save", "diff", "validate", "schema", "openapi",
	"list", "plan", "arp",
	"route", "compare", "import", "version", "service list", "service show", "keys list", "tickets list", "tickets check", "notify", "page",
	"token", "bans",
	// They do not act on a cluster or its hosts.
	"lab", "man", "completion",
	// It has the options and output of ipvsadm.
	"ipvsadm",
	// Its report depends on the host, and has its own tests.
	"doctor",
}

// changingCommands has a command line that changes something for all other commands. DIR is a temporary directory.
var changingCommands = map[string]string{
	"service add": "-t 192.0.2.10:81 admin", "service edit": "-s wrr web", "service delete": "web",
	"service shift": "web green=5",
	"server add":    "web 10.0.0.99", "server edit": "-w 7 web1", "server delete": "web1", "server drain": "web1", "server undrain": "web2",
	"apply": "-f DIR/site.yaml", "restore": "DIR/site.yaml", "rollback": "1.1", "timeouts": "900 0 0", "zero": "",
	"ban": "203.0.113.7", "unban": "203.0.113.7",
	"promote": "d2", "stepdown": "", "maintenance": "on", "restart": "speaker", "voters force": "",
	"tickets rotate": "", "tickets revoke": "", "certificates": "--retry --socket URL",
	"keys generate": "DIR/new.key", "keys add": "--nodes d1 bb", "keys use": "bb", "keys remove": "bb",
	"init": "--vip 10.0.0.100 --directors 10.0.0.1 DIR/cluster", // asks for the servers
}

const reportSite = `vips: [192.0.2.10]
services:
  - name: web
    address: 192.0.2.10
    port: 80
    real_servers: [{name: web1, address: 10.0.0.11}, {name: web2, address: 10.0.0.12, drain: true}]
`

// routedDirector serves fixed responses by method and path. A key may also include the body of the request.
func routedDirector(t *testing.T, overrides map[string]string) string {
	document, _ := json.Marshal(map[string]any{"content": reportSite, "version": "1.2", "replicated": true})
	const changed = `{"version":"1.2","stored":["d1"],"changes":["~ something"]}`
	routes := map[string]string{
		"GET /v1/spec": string(document), "PUT /v1/spec": changed, "POST /v1/rollback": changed,
		"GET /v1/daemon": `{"kind":"director"}`, "POST /v1/servers/drain": changed, "POST /v1/servers/undrain": changed,
		"POST /v1/services/shares": changed,
		"GET /v1/history":          `[]`, "GET /v1/services": `{}`, "POST /v1/maintenance": `{}`, "POST /v1/zero": `{"done":["d1"]}`,
		"GET /v1/cluster":             `{"node":"d1","spec":{"version":"1.2"},"groups":[{"name":"default","active":"d1"}]}`,
		"POST /v1/handover":           `{"node":"d1","spec":{"version":"1.2"},"groups":[{"name":"default","active":"d2"}]}`,
		"GET /v1/timeouts":            `[{"node":"d1","tcp":60}]`,
		"PUT /v1/timeouts":            `[{"node":"d1","tcp":900}]`,
		"POST /v1/bans":               `{"changed":1}`,
		"POST /v1/bans/lift":          `{"changed":1}`,
		"POST /v1/voters/force":       `{"voters":["d1"]}`,
		"POST /v1/tickets":            `[{"pool":"web","key":2}]`,
		"POST /v1/certificates/retry": `{"names":["www.example.com"]}`,
		`POST /v1/keys {"op":"list"}`: `[{"node":"d1","keys":["aa"]}]`,
		"POST /v1/keys":               `[{"node":"d1","keys":["aa","bb"]}]`,
	}
	s := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body)
		route := r.Method + " " + r.URL.Path
		for _, response := range []string{overrides[route], routes[route+" "+string(body)], routes[route]} {
			if response != "" {
				_, _ = io.WriteString(w, response)
				return
			}
		}
		http.NotFound(w, r)
	}))
	t.Cleanup(s.Close)
	t.Setenv("DROVER_DIRECTOR", s.URL)
	return s.URL
}

// decodeReport fails unless out is exactly one JSON value with all fields of a report.
func decodeReport(t *testing.T, out string) changeReport {
	t.Helper()
	var fields map[string]json.RawMessage
	var list []json.RawMessage
	if json.Unmarshal([]byte(out), &list) == nil && len(list) == 1 { // drover timeouts
		out = string(list[0])
	}
	var r changeReport
	if json.Unmarshal([]byte(out), &fields) != nil || json.Unmarshal([]byte(out), &r) != nil ||
		fields["changed"] == nil || fields["version"] == nil || r.Changes == nil {
		t.Fatalf("standard output is not a report:\n%s", out)
	}
	return r
}

func leafCommands(prefix string, list []*cli.Command) (names []string) {
	for _, c := range list {
		switch name := prefix + c.Name; {
		case c.Hidden || c.Name == "help" || slices.Contains(withoutReport, name):
		case len(c.Subcommands) > 0:
			names = append(names, leafCommands(name+" ", c.Subcommands)...)
		default:
			names = append(names, name)
		}
	}
	return names
}

func TestEveryChangeHasAJSONReport(t *testing.T) {
	units(t, "drover-speaker")
	url := routedDirector(t, nil)
	for _, name := range leafCommands("", commands()) {
		args, listed := changingCommands[name]
		if !listed {
			t.Errorf("drover %s: add it to changingCommands and give it resultFlag, or to withoutReport if it changes nothing", name)
			continue
		}
		for _, option := range []string{"--output", "-o"} {
			if option == "-o" && (name == "service add" || name == "service edit") {
				continue // --ops
			}
			t.Run(name+" "+option, func(t *testing.T) {
				dir := t.TempDir()
				filetest.Write(t, filepath.Join(dir, "site.yaml"), reportSite)
				line := name + " " + option + " %s " + strings.NewReplacer("DIR", dir, "URL", url).Replace(args)
				if status, out, _ := drover(t.Context(), "", strings.Fields(fmt.Sprintf(line, "xml"))...); status != 2 || out != "" {
					t.Errorf("unknown format: exit status %d, %q", status, out)
				}
				status, out, errs := drover(t.Context(), "10.0.0.11\n", strings.Fields(fmt.Sprintf(line, "json"))...)
				if status != 0 {
					t.Fatalf("exit status %d, %s", status, errs)
				}
				local := slices.Contains([]string{"init", "restart", "keys generate", "certificates", "ban", "unban"}, name)
				if r := decodeReport(t, out); !r.Changed || len(r.Changes) == 0 || local != (r.Version == "") {
					t.Errorf("unexpected report:\n%s", out)
				}
			})
		}
	}
}

func TestReportsWithoutChangeAndAfterFailures(t *testing.T) {
	units(t, "")
	const unchanged = `{"version":"1.2","unchanged":true}`
	for _, tc := range []struct {
		args, route, response string
		status                int
		changed               bool
	}{
		{"server undrain web1", "POST /v1/servers/undrain", unchanged, 0, false},
		{"apply -f -", "PUT /v1/spec", `{"version":"1.3"}`, 0, true}, // only comments differ
		{"diff -f -", "PUT /v1/spec", unchanged, 0, false},
		{"diff -f -", "PUT /v1/spec", `{"changes":["+ x"],"plan":""}`, 1, true},
		{"promote d1", "POST /v1/handover", `{"groups":[{"name":"default","active":"d1"}]}`, 0, false},
		{"maintenance off", "", "", 0, false},
		{"keys add --nodes d1 aa", "POST /v1/keys", `[{"node":"d1","keys":["aa"]},{"node":"d2","down":true}]`, 0, false},
		{"keys use aa", "POST /v1/keys", `[{"node":"d1","error":"no response"}]`, 1, false},
		{"keys generate", "", "", 0, false},
		{"timeouts 60 0 0", "PUT /v1/timeouts", `[{"node":"d1","tcp":60}]`, 0, false},
		{"timeouts 90 0 0", "PUT /v1/timeouts", `[{"node":"d1","error":"no response"}]`, 1, false},
		{"zero", "POST /v1/zero", `{"done":["d1"],"failed":{"d2":"no response"}}`, 1, true},
		{"tickets revoke", "POST /v1/tickets", `[{"pool":"web","members":[{"node":"web1"}]}]`, 1, true},
		{"restart", "", "", 0, false},
	} {
		t.Run(tc.args, func(t *testing.T) {
			routedDirector(t, map[string]string{tc.route: tc.response})
			status, out, errs := drover(t.Context(), reportSite, strings.Fields(tc.args+" -o json")...)
			if r := decodeReport(t, out); status != tc.status || r.Changed != tc.changed || r.Changed != (len(r.Changes) > 0) {
				t.Errorf("exit status %d, %s%s", status, errs, out)
			}
		})
	}
}

func TestDistributorDrainReport(t *testing.T) {
	for changed, response := range map[bool]string{
		true:  `{"stored":[],"effects":["text"],"changes":["text"]}`,
		false: `{"stored":[],"effects":["text"],"unchanged":true}`,
	} {
		routedDirector(t, map[string]string{"GET /v1/daemon": `{"kind":"distributor"}`, "POST /v1/servers/drain": response})
		status, out, errs := drover(t.Context(), "", "server", "drain", "-o", "json", "web1")
		if r := decodeReport(t, out); status != 0 || r.Changed != changed || changed != (len(r.Changes) > 0) {
			t.Errorf("exit status %d, %s%s", status, errs, out)
		}
	}
}

func TestRestartReportsDaemonOutsideSystemd(t *testing.T) {
	units(t, "")
	socket := filepath.Join(t.TempDir(), "d.sock")
	l, err := net.Listen("unix", socket)
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = l.Close() }()
	status, out, errs := drover(t.Context(), "", "restart", "--director", socket)
	if status != 1 || out != "" || !strings.Contains(errs, "not under systemd") {
		t.Errorf("exit status %d, %q, %q", status, out, errs)
	}
}
