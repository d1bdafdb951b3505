//go:build kernel

package commands

import (
	"bytes"
	"context"
	"flag"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"runtime"
	"strings"
	"testing"
	"time"

	"github.com/vishvananda/netns"

	"github.com/drover-lb/drover/api/spec"
	"github.com/drover-lb/drover/controller/plan"
	"github.com/drover-lb/drover/internal/testutil/filetest"
	"github.com/drover-lb/drover/ipvs"
)

var samples = flag.Bool("samples", false, "compare what the package of keepalived has in its samples, too")

// An imported specification creates the same kernel table as keepalived does for the same file. It tests our own files and, if the keepalived package is
// installed, its samples.
//
//test:soak-host-kernel -samples
func TestKernelImportMatchesKeepalived(t *testing.T) {
	if _, err := exec.LookPath("keepalived"); err != nil {
		t.Fatal("keepalived is not installed")
	}
	files, _ := filepath.Glob("testdata/import/*.conf")
	if len(files) == 0 {
		t.Fatal("testdata/import has no files")
	}
	if *samples {
		theirs, _ := filepath.Glob("/usr/share/doc/keepalived/samples/keepalived.conf.*")
		files = append(files, theirs...)
	}
	for _, file := range files {
		text := filetest.Read(t, file)
		if !strings.Contains(text, "virtual_server ") {
			continue
		}
		t.Run(filepath.Base(file), func(t *testing.T) {
			sameTable(t, different.ReplaceAllString(text, ""), []string{"keepalived", "--config-id", "high"}, func(conf string) []string {
				dir := filepath.Dir(conf)
				return []string{"keepalived", "--dont-fork", "--log-console", "--check", "--config-id", "high", "--use-file", conf,
					"--pid", filepath.Join(dir, "pid"), "--checkers_pid", filepath.Join(dir, "checkers")}
			})
		})
	}
}

// The same for ldirectord, which runs ipvsadm several times for each real server: this takes minutes in the lab's kernel.
//
//test:soak-host-kernel -samples
func TestKernelImportMatchesLdirectord(t *testing.T) {
	if !*samples {
		t.Skip("make soak runs it")
	}
	if _, err := exec.LookPath("ldirectord"); err != nil {
		t.Fatal("ldirectord is not installed")
	}
	text := filetest.Read(t, "testdata/import/ldirectord.cf")
	sameTable(t, text, []string{"ldirectord"}, func(conf string) []string { return []string{"ldirectord", "-d", conf, "start"} })
}

// different matches the lines with known differences, which the import report lists: servers that are down until their first check succeeds, a real
// server that has the VIP as its own address, and the ports of real servers behind a firewall mark, which a persistent service does not use.
var different = regexp.MustCompile(`(?m)^\s*(alpha|192\.168\.200\.1 1358|fwmark [12])\s*$`)

// sameTable compares the table that a program creates for a configuration with the table of the imported specification.
func sameTable(t *testing.T, text string, importer []string, command func(conf string) []string) {
	runtime.LockOSThread() // never unlocked: the thread ends with the test, and its namespace
	ns, err := netns.New()
	if err != nil {
		t.Fatal(err)
	}
	defer ns.Close()
	conf := filetest.Temp(t, "keepalived.conf", text)
	var out, errs bytes.Buffer
	if status := run(t.Context(), append(append([]string{"drover", "import"}, importer...), conf), nil, &out, &errs); status != 0 {
		t.Fatalf("exit status %d: %s", status, &errs)
	}
	wanted, err := spec.ParseSpec("imported", out.Bytes())
	if err != nil {
		t.Fatal(err)
	}
	client, err := ipvs.Dial(t.Context(), ipvs.Config{})
	if err != nil {
		t.Fatal(err)
	}
	defer client.Close()

	if ip, err := exec.CommandContext(t.Context(), "ip", "link", "set", "lo", "up").CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, ip)
	}
	var p plan.Plan
	ctx, stop := context.WithCancel(t.Context())
	argv := command(conf)
	cmd := exec.CommandContext(ctx, argv[0], argv[1:]...)
	cmd.Cancel = func() error { return cmd.Process.Signal(os.Interrupt) }
	var log bytes.Buffer
	cmd.Stdout, cmd.Stderr, cmd.WaitDelay = &log, &log, 10*time.Second
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	defer func() {
		stop()
		cmd.Wait() //nolint:errcheck // SIGTERM was sent
	}()

	// The programs do not report when their table is complete, and remove servers when their checks fail. It is therefore sufficient if the table was
	// complete at one moment.
	for end := time.Now().Add(5 * time.Minute); time.Now().Before(end); time.Sleep(10 * time.Millisecond) {
		table, err := client.Services(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		if p = plan.Diff(plan.Want(&wanted.Spec), plan.StateOf(table), plan.Owner(spec.OwnAll, nil)); p.Empty() {
			return
		}
	}
	t.Errorf("the tables of the program and of the specification differ:\n%s\n%s\n%s\n%s", p.Text(), &out, &errs, &log)
}
