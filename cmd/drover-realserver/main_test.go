package main

import (
	"bytes"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/drover-lb/drover/cluster/clustertest"
	"github.com/drover-lb/drover/internal/testutil/doccode"
	"github.com/drover-lb/drover/internal/testutil/filetest"
	"github.com/drover-lb/drover/realserver/agent/configcheck"
)

// The test binary acts as drover-realserver when a test starts it under that name.
func init() {
	if os.Getenv("DROVER_TEST_REALSERVER") != "" {
		os.Exit(run(append([]string{"drover-realserver"}, os.Args[1:]...), os.Stdout, os.Stderr))
	}
}

// The configuration files in the README are valid.
func TestReadme(t *testing.T) {
	path := filepath.Join(t.TempDir(), "realserver.yaml")
	clustertest.WriteKey(t, filepath.Join(filepath.Dir(path), "cluster.key"))
	for _, text := range doccode.ConfigurationFiles(t, "/etc/drover/realserver.yaml", 1) {
		filetest.Write(t, path, text)
		if _, err := configcheck.Load(path); err != nil {
			t.Errorf("%v\n%s", err, text)
		}
	}
}

func TestCheck(t *testing.T) {
	dir := t.TempDir()
	path := filepath.Join(dir, "rs.yaml")
	state := filepath.Join(dir, "run/state.json")
	call := func(args ...string) (int, string, string) {
		var out, errs bytes.Buffer
		status := run(append([]string{"drover-realserver", "--state", state}, args...), &out, &errs)
		return status, strings.ReplaceAll(out.String(), dir, "DIR"), strings.ReplaceAll(errs.String(), dir, "DIR")
	}
	for _, tc := range []struct {
		content, out, errs string
		status             int
	}{
		{"vips: [203.0.113.1, 203.0.113.2]\n", "DIR/rs.yaml: valid: 2 VIPs on lo\n", "", 0},
		{"vips: [192.0.2.1]\ndevice: dummy\n", "DIR/rs.yaml: valid: 1 VIP on drover\n", "", 0},
		{"vips: [192.0.2.1/24]\non_stop: x\n", "", "DIR/rs.yaml:1:8: vips[0]: \"192.0.2.1/24\" has a prefix length, but VIPs are always /32 or /128: write 192.0.2.1 without /24\nDIR/rs.yaml:2:10: on_stop: \"x\" is not one of: release, keep\n", 2},
	} {
		filetest.Write(t, path, tc.content)
		if status, out, errs := call("--check", "--config", path); status != tc.status || out != tc.out || errs != tc.errs {
			t.Errorf("%q: status %d, output %q, errors %q", tc.content, status, out, errs)
		}
	}
	// Missing parts of this host only cause warnings, because the file may be intended for another host.
	filetest.Write(t, filepath.Join(dir, "key"), strings.Repeat("A", 43)+"=\n")
	filetest.Write(t, path, "pool: web\nload: {script: [/nowhere/load], user: nobodyatall}\n"+
		"cluster: {name: web1, address: 192.0.2.77, key_file: key, voters: [{name: d1, address: 127.0.0.1}]}\n")
	const lacks = "DIR/rs.yaml: cluster: no interface of this host has the address 192.0.2.77, and the daemon would wait for it (warning)\n" +
		"DIR/rs.yaml: load: /nowhere/load: program not found on this host (warning)\n" +
		"DIR/rs.yaml: load: the program cannot be run as \"nobodyatall\": "
	if status, out, errs := call("--check", "--config", path); status != 0 || out != "DIR/rs.yaml: valid: a member of the pool web; its VIPs come from the directors\n" || !strings.HasPrefix(errs, lacks) || strings.Count(errs, "\n") != 3 {
		t.Errorf("status %d, output %q, errors\n%s", status, out, errs)
	}
	filetest.Write(t, path, "cluster: {name: w, address: 127.0.0.1, key_file: key, voters: [{name: w, address: 127.0.0.1, director: false}]}\n")
	if status, out, errs := call("--check", "--config", path); status != 0 || out != "DIR/rs.yaml: valid: a member of the cluster without VIPs\n" || errs != "" {
		t.Errorf("witness: status %d, output %q, errors %q", status, out, errs)
	}
	filetest.Write(t, path, "vips: [192.0.2.1/24]\non_stop: x\n")
	// Without --check, an invalid or missing file ends the process before it changes anything.
	if status, _, errs := call("--config", path); status != 2 || !strings.Contains(errs, "rs.yaml:1:8:") {
		t.Errorf("status %d, errors %q", status, errs)
	}
	if status, _, errs := call("--check", "--config", path+".missing"); status != 2 || !strings.Contains(errs, "no such file") {
		t.Errorf("status %d, errors %q", status, errs)
	}
	for _, args := range [][]string{{"--frobnicate"}, {"--config", path, "extra"}, {"--config", path, "--log-level", "loud"}, {"--config", path, "--log-format", "xml"}} {
		if status, _, errs := call(args...); status != 2 || !strings.HasPrefix(errs, "drover-realserver: ") {
			t.Errorf("%q: status %d, errors %q", args, status, errs)
		}
	}
	if _, err := os.Stat(filepath.Dir(state)); err == nil {
		t.Error("something was written")
	}
}
