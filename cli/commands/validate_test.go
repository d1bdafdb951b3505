package commands

import (
	"path/filepath"
	"strings"
	"testing"

	"github.com/drover-lb/drover/internal/testutil/filetest"
)

func TestValidate(t *testing.T) {
	for pattern, kind := range map[string]string{
		"packaging/director.yaml":                        directorFile,
		"packaging/distributor.yaml":                     distributorFile,
		"packaging/realserver.yaml":                      agentFile,
		"examples/one-specification/site.yaml":           specFile,
		"examples/one-specification/director.yaml":       directorFile,
		"examples/one-specification/l1-distributor.yaml": distributorFile,
		"examples/one-specification/s1.yaml":             agentFile,
	} {
		path := filepath.Join("../..", pattern)
		if status, out, errs := drover(t.Context(), "", "validate", path); status != 0 || out != path+": valid ("+kind+")\n" {
			t.Errorf("%s: exit status %d, %q, %q", pattern, status, out, errs)
		}
	}
	const doubtful = "vips: [192.0.2.10]\nservices: [{address: 192.0.2.11, port: 80, real_servers: []}]\n"
	good, bad := filetest.Temp(t, "a.yaml", doubtful), filetest.Temp(t, "b.yaml", strings.Replace(doubtful, "80", "eighty", 1))
	status, out, errs := drover(t.Context(), "", "validate", bad, bad+".missing", good)
	if status != 2 || !strings.HasPrefix(out, good+": valid") || !strings.Contains(errs, bad+":2:40: ") ||
		!strings.Contains(errs, "no such file") {
		t.Errorf("exit status %d, %q, %q", status, out, errs)
	}
	if status, out, errs := drover(t.Context(), doubtful, "validate", "--strict", "-"); status != 2 || out != "" ||
		!strings.Contains(errs, "(warning)") {
		t.Errorf("--strict: exit status %d, %q, %q", status, out, errs)
	}
}

// Validation accepts the specifications for distributors that drover apply accepts.
func TestValidateSpecificationForDistributors(t *testing.T) {
	const routing = "listeners: [{address: 0.0.0.0, port: 80}]\npools: [{name: app, port: 80}]\nroutes: [{pool: app}]\n"
	for name, text := range map[string]string{
		"site.yaml": routing,
		"a.yaml":    routing + "vips: []\nservices: []\ndistributor: {access_log: '-'}\n",
	} {
		status, out, errs := drover(t.Context(), "", "validate", filetest.Temp(t, name, text))
		if status != 0 || !strings.HasSuffix(out, ": valid (specification)\n") {
			t.Errorf("%s: exit status %d, %q, %q", name, status, out, errs)
		}
	}
	status, _, errs := drover(t.Context(), "", "validate", filetest.Temp(t, "l1.yaml", routing))
	if status != 2 || !strings.Contains(errs, "real_servers: is required") {
		t.Errorf("as the file of a standalone distributor: exit status %d, %q", status, errs)
	}
}

// A damaged file must not pass as another kind.
func TestValidateUsesTheDeclaredKind(t *testing.T) {
	const vips = "vips: [192.0.2.10]\n"
	for _, tc := range []struct{ name, text, want string }{
		{"site.yaml", vips, "services: is required"},
		{"site.yml", vips + "services: []\ndirector: {interface: eth0}\n", "belongs in its own file"},
		{"a.yaml", "# yaml-language-server: $schema=specification.schema.json\r\n" + vips, "services: is required"},
		{"director.yaml", vips + "services: []\n", "interface: is required"},
		{"a.yaml", vips + "servces: []\n", "was read as realserver, because of its keys"},
	} {
		status, out, errs := drover(t.Context(), "", "validate", filetest.Temp(t, tc.name, tc.text))
		if status != 2 || !strings.Contains(errs, tc.want) {
			t.Errorf("%s, %q: exit status %d, %q, %q", tc.name, tc.text, status, out, errs)
		}
	}
}
