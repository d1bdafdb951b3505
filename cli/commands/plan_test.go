package commands

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"net/http"
	"net/netip"
	"path/filepath"
	"strings"
	"testing"

	"github.com/urfave/cli/v2"

	"github.com/drover-lb/drover/api"
	"github.com/drover-lb/drover/api/spec"
	"github.com/drover-lb/drover/controller/plan"
	"github.com/drover-lb/drover/internal/testutil/filetest"
	"github.com/drover-lb/drover/internal/testutil/nettest"
	"github.com/drover-lb/drover/ipvs"
)

// runPlanCommand runs a command as main does, and returns the exit status and the output.
func runPlanCommand(ctx context.Context, cmd *cli.Command, args ...string) (status int, stdout, stderr string) {
	var out, errs bytes.Buffer
	app := &cli.App{
		Name: "drover", Commands: []*cli.Command{cmd}, Writer: &out, ErrWriter: &errs,
		ExitErrHandler: func(*cli.Context, error) {},
		OnUsageError:   func(_ *cli.Context, err error, _ bool) error { return cli.Exit(err, 2) },
	}
	err := app.RunContext(ctx, append([]string{"drover", cmd.Name}, args...))
	if err != nil {
		status = 1
		var ec cli.ExitCoder
		if errors.As(err, &ec) {
			status = ec.ExitCode()
		}
		errs.WriteString(err.Error())
	}
	return status, out.String(), errs.String()
}

// Invalid files and command lines are reported before the kernel is queried.
func TestPlanValidatesBeforeQueryingTheKernel(t *testing.T) {
	bad, err := filepath.Glob("../../api/spec/testdata/bad/*.yaml")
	if err != nil || len(bad) == 0 {
		t.Fatal(bad, err)
	}
	for _, path := range bad {
		line, _, _ := strings.Cut(filetest.Read(t, path), "\n")
		if name := filepath.Base(path); name == "vip-without-interface.yaml" || name == "vip-announce-nowhere.yaml" {
			continue // they are specifications for drover apply
		}
		want := path + ":" + strings.TrimPrefix(line, "# want: ") + "\n"
		if status, out, errs := runPlanCommand(t.Context(), planCommand(), "-f", path); status != 2 || out != "" || errs != want {
			t.Errorf("%s: exit status %d, %q, %q", path, status, out, errs)
		}
	}
	good := "../../api/spec/testdata/good/minimal.yaml"
	for _, tc := range []struct {
		args []string
		want string
	}{
		{[]string{"-f", "/nowhere/director.yaml"}, "no such file"},
		{[]string{"-f", good, "-o", "xml"}, `output "xml" is not one of: text, json`},
		{[]string{"-f", good, "--ownership", "mine"}, `ownership "mine" is not one of: all, listed`},
		{[]string{"-f", good, "more"}, `unexpected argument "more"`},
	} {
		if status, out, errs := runPlanCommand(t.Context(), planCommand(), tc.args...); status != 2 || out != "" || !strings.Contains(errs, tc.want) {
			t.Errorf("%v: exit status %d, %q, %q", tc.args, status, out, errs)
		}
	}
}

func TestPrintPlan(t *testing.T) {
	k := ipvs.Key{Family: ipvs.IPv4, Protocol: ipvs.TCP, Addr: netip.MustParseAddr("192.0.2.10"), Port: 80}
	for _, tc := range []struct {
		p            plan.Plan
		output, want string
	}{
		{plan.Plan{}, "text", "# nothing to do\n"},
		{plan.Plan{Ops: []plan.Op{{Kind: plan.DeleteService, Service: ipvs.Service{Key: k}}}, Strangers: []ipvs.Key{{Family: ipvs.IPv6, FWMark: 3}}}, "text",
			"-D -t 192.0.2.10:80\n# services: 1 deleted\n# unmanaged: FWM 3 IPv6\n"},
		{plan.Plan{Beside: []string{"- web: check: {type: tcp}"}}, "text", "# nothing to do in the table\n# - web: check: {type: tcp}\n"},
		{plan.Plan{Beside: []string{"+ web: pool: green"}, OmittedPools: []string{"green"}}, "text",
			"# the plan omits the effect on the members of pool green\n# + web: pool: green\n"},
		{plan.Plan{Ops: []plan.Op{{Kind: plan.DeleteService, Service: ipvs.Service{Key: k}}}, OmittedPools: []string{"a", "b"}}, "text",
			"-D -t 192.0.2.10:80\n# services: 1 deleted; the plan omits the effect on the members of pools a, b\n"},
	} {
		var b bytes.Buffer
		if err := printPlan(&b, tc.p, tc.output); err != nil || b.String() != tc.want {
			t.Errorf("got %q, %v, want %q", b.String(), err, tc.want)
		}
	}
}

// A running director is asked for the plan. A file without services refers to the replicated ones.
func TestPlanAsksTheDirector(t *testing.T) {
	dir := t.TempDir()
	socket, path := filepath.Join(dir, "d.sock"), filepath.Join(dir, "director.yaml")
	write := func(text string) {
		t.Helper()
		filetest.Write(t, path, "director: {interface: eth0, socket: "+socket+"}\n"+text)
	}
	const cluster = "cluster: {name: d1, key_file: k, voters: [{name: d1, address: 10.0.0.5}]}\n"
	write(cluster)
	if status, out, errs := runPlanCommand(t.Context(), planCommand(), "-f", path); status != 1 || out != "" || !strings.Contains(errs, "are replicated, and no director responds") {
		t.Errorf("without a director: %d, %q, %q", status, out, errs)
	}
	var asked api.Plan
	nettest.ServeHTTP(t, socket, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		asked = api.Plan{}
		_ = json.NewDecoder(r.Body).Decode(&asked)
		_ = json.NewEncoder(w).Encode(api.Planned{Text: "# nothing to do\n", Plan: json.RawMessage(`{"summary": "nothing to do"}`)})
	}))
	if status, out, errs := runPlanCommand(t.Context(), planCommand(), "-f", path); status != 0 || out != "# nothing to do\n" || errs != "" || !asked.Replicated {
		t.Errorf("%d, %q, %q, asked %+v", status, out, errs, asked)
	}
	write("vips: [192.0.2.10]\nservices: [{name: web, address: 192.0.2.10, port: 80, checks: [tcp], real_servers: []}]\n")
	status, out, errs := runPlanCommand(t.Context(), planCommand(), "-f", path, "-o", "json", "--ownership", "all")
	if status != 0 || out != "{\n  \"summary\": \"nothing to do\"\n}\n" || errs != "" {
		t.Errorf("%d, %q, %q", status, out, errs)
	}
	if f, err := spec.ParseSpec("asked", []byte(asked.Content)); err != nil || len(f.Spec.Services) != 1 || !f.Spec.Services[0].Checked() || asked.Ownership != "all" || asked.Replicated {
		t.Errorf("asked %+v, %v", asked, err)
	}
}

// A replicated specification contains no interfaces, but may configure distributors, unlike a director's own file.
func TestPlanOfASpecification(t *testing.T) {
	path := filepath.Join(t.TempDir(), "site.yaml")
	const services = "vips: [192.0.2.10]\nservices: [{name: web, address: 192.0.2.10, port: 80, pool: web, "
	for text, want := range map[string]string{"scheduler: rr}]\n": "", "scheduler: 5}]\n": path + ":2:"} {
		filetest.Write(t, path, services+text)
		f, err := loadPlanned(path)
		if want == "" && (err != nil || len(f.Spec.Services) != 1 || f.Director.Socket != spec.DefaultSocket) {
			t.Errorf("got %+v, %v", f, err)
		}
		if want != "" && (err == nil || !strings.HasPrefix(err.Error(), want) || strings.Contains(err.Error(), "interface")) {
			t.Errorf("got %v", err)
		}
	}
	write := func(text string) {
		t.Helper()
		filetest.Write(t, path, "vips: [192.0.2.10]\nservices: []\nlisteners: [{address: 0.0.0.0, port: 80}]\n"+text)
	}
	write("pools: [{name: app, port: 80}]\nroutes: [{pool: app}]\n")
	if f, err := loadPlanned(path); err != nil || len(f.Spec.Distribution.Pools) != 1 || f.Director.Socket != spec.DefaultSocket {
		t.Errorf("got %+v, %v", f, err)
	}
	write("routes: [{pool: app}]\n")
	if _, err := loadPlanned(path); err == nil || err.Error() != path+`:4:17: routes[0]: pool: "app" is not one of the pools` {
		t.Errorf("got %v", err)
	}
	write("routes: [{answer: 200}]\ndirector: {interface: eth0}\n")
	if _, err := loadPlanned(path); err == nil || !strings.Contains(err.Error(), "listeners: is a distributor option") {
		t.Errorf("got %v", err)
	}
}
