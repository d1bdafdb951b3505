package configcheck

import (
	"slices"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/drover-lb/drover/api/spec"
	"github.com/drover-lb/drover/internal/testutil/filetest"
)

func TestMissingPasswordFile(t *testing.T) {
	dir := t.TempDir()
	f, err := spec.Parse(dir+"/director.yaml", []byte("director: {interface: lo}\nvips: []\nservices: []\nbgp: {as: 65001, peers: [{address: 10.0.0.1, as: 65000, password_file: router.key}]}\n"))
	if err != nil {
		t.Fatal(err)
	}
	want := "bgp: the password for router 10.0.0.1: open " + dir + "/router.key: no such file or directory"
	if got := MissingOnHost(f); !slices.Equal(got, []string{want}) {
		t.Errorf("%q, want %q", got, want)
	}
	filetest.Write(t, dir+"/router.key", "secret\n")
	filetest.Chmod(t, dir+"/router.key", 0o644)
	want = "bgp: the password for router 10.0.0.1: " + dir + "/router.key: mode 0644 lets others read or write it, must be 0600, or 0640 at most"
	if got := MissingOnHost(f); !slices.Equal(got, []string{want}) {
		t.Errorf("%q, want %q", got, want)
	}
	filetest.Chmod(t, dir+"/router.key", 0o640)
	if got := MissingOnHost(f); len(got) > 0 {
		t.Errorf("%q", got)
	}
}

func TestAddressesOfSessions(t *testing.T) {
	f, err := spec.Parse("director.yaml", []byte(`
director: {interface: lo}
vips: []
services: []
bgp: {as: 65001, peers: [{address: 10.0.0.1, as: 65000, local_address: 192.0.2.77}, {address: 127.0.0.2, as: 65000, local_address: 127.0.0.1}, {interface: loo, as: 65000}]}
`))
	if err != nil {
		t.Fatal(err)
	}
	want := []string{"interface loo: does not exist on this host, did you mean lo?", "bgp: peers: 10.0.0.1: local_address: no interface of this host has the address 192.0.2.77"}
	if got := MissingOnHost(f); !slices.Equal(got, want) {
		t.Errorf("%q, want %q", got, want)
	}
}

func TestFilesOfChecks(t *testing.T) {
	dir := t.TempDir()
	if err := unix.Mkfifo(dir+"/fifo", 0o600); err != nil {
		t.Fatal(err)
	}
	filetest.Write(t, dir+"/key", "x")
	filetest.Chmod(t, dir+"/key", 0o644)
	f, err := spec.Parse(dir+"/director.yaml", []byte(`
director: {interface: lo}
vips: [192.0.2.1]
services:
  - {name: web, address: 192.0.2.1, port: 443, checks: {type: https, server_name: a, ca: /dev/zero}, real_servers: [192.0.2.2]}
  - {name: api, address: 192.0.2.1, port: 444, checks: {type: https, server_name: a, cert: `+dir+`/fifo, key: `+dir+`/key}, real_servers: [192.0.2.2]}
`))
	if err != nil {
		t.Fatal(err)
	}
	want := []string{
		`service "web": check: /dev/zero: is not a regular file`,
		`service "api": check: ` + dir + `/key: mode 0644 lets others read or write it, must be 0600, or 0640 at most`,
		`service "api": check: ` + dir + `/fifo: is not a regular file`,
	}
	if got := unusableFiles(f); !slices.Equal(got, want) {
		t.Errorf("%q, want %q", got, want)
	}
}

// The file of a director in a cluster has no checks, only their commands.
func TestPermittedCommandsThatCannotStart(t *testing.T) {
	script := filetest.Temp(t, "check", "exit 0\n")
	filetest.Chmod(t, script, 0o755)
	f, err := spec.Parse("director.yaml",
		[]byte("director: {interface: lo, scripts: true, script_commands: [{command: ["+script+", 1], user: root}, "+
			"{command: [/bin/sh, "+script+"], user: root}, {command: [/bin/true], user: no-such-user}]}\nvips: []\nservices: []\n"))
	if err != nil {
		t.Fatal(err)
	}
	want := []string{"script_commands: " + script + ": it does not begin with a line such as #!/bin/sh",
		"script_commands: /bin/true: its user no-such-user does not exist on this host"}
	if got := MissingOnHost(f); !slices.Equal(got, want) {
		t.Errorf("%q, want %q", got, want)
	}
}
