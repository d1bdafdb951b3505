//go:build kernel

package main

import (
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/drover-lb/drover/api"
	"github.com/drover-lb/drover/cluster/clustertest"
	"github.com/drover-lb/drover/internal/testutil/filetest"
	"github.com/drover-lb/drover/internal/testutil/polltest"
)

// removeIPVS unloads IPVS, and keeps the kernel from loading it until restore is called or the test ends.
func removeIPVS(h *host) (restore func()) {
	t := h.t
	_ = h.k.Close()
	modprobe := filetest.Read(t, "/proc/sys/kernel/modprobe")
	filetest.Write(t, "/proc/sys/kernel/modprobe", "/bin/false")
	restore = func() {
		filetest.Write(t, "/proc/sys/kernel/modprobe", modprobe)
		if out, err := exec.Command("modprobe", "ip_vs").CombinedOutput(); err != nil {
			t.Errorf("modprobe ip_vs: %s", out)
		}
	}
	t.Cleanup(restore)
	// moby/ipvs runs "modprobe ip_vs" in the background at the first change. That process can outlive the director.
	polltest.Until(t, "modprobe has exited", func() bool { return !modprobeRuns() })
	unload(t)
	return restore
}

// withoutModprobe returns the prefix for a command whose modprobe fails. With an empty PATH, it would use the host's /sbin/modprobe.
func withoutModprobe(t *testing.T) []string {
	dir := t.TempDir()
	if err := os.Symlink("/bin/false", filepath.Join(dir, "modprobe")); err != nil {
		t.Fatal(err)
	}
	return []string{"env", "PATH=" + dir}
}

func modprobeRuns() bool {
	paths, _ := filepath.Glob("/proc/[0-9]*/stat") // the pattern is valid
	return slices.ContainsFunc(paths, func(path string) bool {
		stat, _ := os.ReadFile(path) // the process may have exited
		_, state, found := strings.Cut(string(stat), " (modprobe) ")
		return found && !strings.HasPrefix(state, "Z")
	})
}

// On a kernel without IPVS, a director without services holds its VIP, runs its role hooks, and rejects a service.
func TestFloatingAddressWithoutIPVS(t *testing.T) {
	h := newHost(t)
	removeIPVS(h)
	roles := filepath.Join(h.dir, "roles")
	filetest.Write(t, roles, "")
	file := "director: {interface: eth0, role_hooks: [{user: root, script: [/bin/sh, -c, " +
		"'echo $DROVER_EVENT_STATE $DROVER_EVENT_VIPS $(ip -o address show to 192.0.2.10/31 | wc -l) >>" + roles + "']}]}\nvips: [192.0.2.10]\n"
	h.write(file + "services: []\n")
	p := h.startAs(withoutModprobe(t))
	polltest.Until(t, "the hook has run", func() bool { return filetest.Read(t, roles) != "" })
	polltest.Until(t, "it reports its mode", func() bool { return strings.Contains(p.Log(), "running without IPVS") })
	if log := p.Log(); strings.Contains(log, "level=ERROR") {
		t.Errorf("log:\n%s", log)
	}
	h.write(file + "services: [{name: web, address: 192.0.2.10, port: 80, real_servers: [192.0.2.1]}]\n")
	polltest.Until(t, "the service is rejected", func() bool { return strings.Contains(p.Log(), "requires IPVS") })
	h.write(strings.Replace(file, "[192.0.2.10]", "[192.0.2.10, 192.0.2.11]", 1) + "services: []\n")
	polltest.Until(t, "the hook has run for the new VIP", func() bool { return strings.Contains(filetest.Read(t, roles), "192.0.2.11") })
	p.Signal(unix.SIGTERM)
	if code := p.Wait(); code != exitOK {
		t.Errorf("exit status %d:\n%s", code, p.Log())
	}
	if got := filetest.Read(t, roles); got != "active 192.0.2.10 1\nactive 192.0.2.10 192.0.2.11 2\nstandby 192.0.2.10 192.0.2.11 0\n" {
		t.Errorf("roles, VIPs and the number of addresses on the host:\n%s", got)
	}
}

// A director whose stored specification has services stays ineligible without IPVS, and exits for a restart once the module is there.
func TestIPVSBecomesAvailable(t *testing.T) {
	h := newHost(t)
	clustertest.WriteKey(t, filepath.Join(h.dir, "key"))
	h.write("director: {interface: eth0}\ncluster: {name: d1, key_file: key, voters: [{name: d1, address: 192.0.2.2}]}\n")
	data := filepath.Join(h.dir, "data")
	p := h.start("--data-dir", data).Ready()
	c := &threeDirectors{t: t}
	var err error
	if c.clients[0], err = api.NewClient(h.socket); err != nil {
		t.Fatal(err)
	}
	c.writeUntilAcknowledged(0)
	p.Stop(unix.SIGTERM)

	restore := removeIPVS(h)
	p = h.startAs(withoutModprobe(t), "--data-dir", data).Ready()
	polltest.Until(t, "the missing IPVS is reported", func() bool { return strings.Contains(p.Log(), "requires IPVS") })
	restore()
	if code := p.Wait(); code != exitFailed || !strings.Contains(p.Log(), "IPVS has become available") {
		t.Errorf("exit status %d:\n%s", code, p.Log())
	}
}
