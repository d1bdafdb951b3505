package main

import (
	"bytes"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/drover-lb/drover/api/spec"
	"github.com/drover-lb/drover/cluster/clustertest"
	"github.com/drover-lb/drover/controller/server/configcheck"
	"github.com/drover-lb/drover/internal/testutil/doccode"
	"github.com/drover-lb/drover/internal/testutil/filetest"
)

// The test binary acts as drover-director when a test starts it under that name.
func init() {
	if os.Getenv("DROVER_TEST_DIRECTOR") != "" {
		os.Exit(run(append([]string{"drover-director"}, os.Args[1:]...), os.Stdout, os.Stderr))
	}
}

const corpus = "../../api/spec/testdata/"

func files(t *testing.T, kind string) []string {
	t.Helper()
	list, err := filepath.Glob(corpus + kind + "/*.yaml")
	if err != nil || len(list) == 0 {
		t.Fatalf("no files in %s%s: %v", corpus, kind, err)
	}
	return list
}

// The configuration files in the README are valid.
func TestReadme(t *testing.T) {
	path := filepath.Join(t.TempDir(), "director.yaml")
	clustertest.WriteKey(t, filepath.Join(filepath.Dir(path), "cluster.key"))
	for _, text := range doccode.ConfigurationFiles(t, "/etc/drover/director.yaml", 2) {
		filetest.Write(t, path, text)
		if f, _, err := configcheck.Describe(path, ""); err != nil {
			t.Errorf("%v\n%s", err, text)
		} else if len(f.Warnings) > 0 {
			t.Errorf("%v\n%s", f.Warnings, text)
		}
	}
	for _, text := range doccode.ConfigurationFiles(t, "site.yaml", 1) {
		if f, err := spec.ParseSpec("site.yaml", []byte(text)); err != nil || len(f.Warnings) > 0 {
			t.Errorf("%v %v\n%s", err, f.Warnings, text)
		}
	}
}

func TestCheck(t *testing.T) {
	dir := t.TempDir()
	call := func(args ...string) (status int, out, errs string) {
		var o, e bytes.Buffer
		status = run(append([]string{"drover-director", "--state-dir", dir + "/state"}, args...), &o, &e)
		return status, strings.ReplaceAll(o.String(), dir, "DIR"), strings.ReplaceAll(e.String(), dir, "DIR")
	}
	bad := files(t, "bad")
	if len(bad) < 40 {
		t.Errorf("%d bad files", len(bad))
	}
	for _, path := range bad {
		status, out, errs := call("--check", "--config", path)
		if status != exitUsage || out != "" || !strings.HasPrefix(errs, path+":") {
			t.Errorf("%s: status %d, output %q, errors %q", path, status, out, errs)
		}
	}
	for _, path := range append(files(t, "good"), "../../packaging/director.yaml") {
		status, out, errs := call("--check", "--config", path)
		valid := strings.HasPrefix(out, path+": valid: ")
		if strict, _, _ := call("--check", "--strict", "--config", path); status != exitOK || valid != (strict == exitOK) ||
			!valid && !strings.Contains(out, "cannot start with this file on this host: cluster: key_file") {
			t.Errorf("%s: status %d, output %q, errors %q", path, status, out, errs)
		}
	}

	path := filepath.Join(dir, "d.yaml")
	filetest.Write(t, path, "director: {interface: lo}\nvips: [192.0.2.10]\nservices: [{address: 192.0.2.11, port: 80, real_servers: []}]\n")
	status, out, errs := call("--check", "--config", path)
	if status != exitOK || out != "DIR/d.yaml: valid: 1 VIP, 1 service, 0 real servers\n" || strings.Count(errs, "(warning)") != 1 {
		t.Errorf("status %d, output %q, errors %q", status, out, errs)
	}
	// Missing parts of this host only cause warnings, because the file may be intended for another host.
	filetest.Write(t, path, "director: {interface: loo, scripts: true, script_users: [nobody], notify: [{name: ops, script: [/nowhere/notify]}]}\nvips: [192.0.2.10]\n"+
		"services: [{name: web, address: 192.0.2.10, port: 80, checks: {type: script, command: [/nowhere/check, -q]}, real_servers: []}]\n")
	status, out, errs = call("--check", "--config", path)
	const lacks = "DIR/d.yaml: interface loo: does not exist on this host, did you mean lo? (warning)\n" +
		"DIR/d.yaml: service \"web\": check: /nowhere/check: program not found on this host (warning)\n" +
		"DIR/d.yaml: notify: ops: /nowhere/notify: program not found on this host (warning)\n"
	if status != exitOK || out != "DIR/d.yaml: valid: 1 VIP, 1 service, 0 real servers\n" || errs != lacks {
		t.Errorf("status %d, output %q, errors\n%s", status, out, errs)
	}
	// Without --check, an invalid or missing file ends the process before it changes anything.
	if status, _, errs := call("--config", bad[0]); status != exitUsage || !strings.Contains(errs, bad[0]+":") {
		t.Errorf("status %d, errors %q", status, errs)
	}
	if status, _, errs := call("--check", "--config", path+".missing"); status != exitUsage || !strings.Contains(errs, "no such file") {
		t.Errorf("status %d, errors %q", status, errs)
	}
	for _, args := range [][]string{{"--frobnicate"}, {"--config", path, "extra"}, {"--config", path, "--log-level", "loud"}, {"--config", path, "--log-format", "xml"}} {
		if status, _, errs := call(args...); status != exitUsage || !strings.HasPrefix(errs, "drover-director: ") {
			t.Errorf("%q: status %d, errors %q", args, status, errs)
		}
	}
	if _, err := os.Stat(dir + "/state"); err == nil {
		t.Error("something was written")
	}
	if status, out, _ := call("--version"); status != exitOK || !strings.HasPrefix(out, "drover-director version ") {
		t.Errorf("status %d, output %q", status, out)
	}
}

func TestManualPage(t *testing.T) {
	var out, errs bytes.Buffer
	if status := run([]string{"drover-director", "--man"}, &out, &errs); status != exitOK || errs.Len() > 0 {
		t.Fatalf("status %d: %s", status, errs.String())
	}
	for _, want := range []string{".TH DROVER\\-DIRECTOR 8 ", "\\fB\\-\\-data\\-dir DIR\\fR\n", ".SH SIGNALS\n"} {
		if !strings.Contains(out.String(), want) {
			t.Errorf("no %q in\n%s", want, out.String())
		}
	}
}
