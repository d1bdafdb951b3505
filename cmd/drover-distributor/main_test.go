package main

import (
	"bytes"
	"path/filepath"
	"testing"

	"github.com/drover-lb/drover/internal/testutil/filetest"
)

func TestCheck(t *testing.T) {
	path := filepath.Join(t.TempDir(), "distributor.yaml")
	const listeners = "listeners: [{address: 127.0.0.1, port: 8080}]\n"
	for _, tc := range []struct {
		content, out, errs string
		status             int
	}{
		{listeners + "routes: [{answer: 404}]\n", path + ": valid: 1 listener, 0 pools, 1 route\n", "", 0},
		{listeners + "routes: [{pool: app}]\n", "", path + ":2:17: routes[0]: pool: \"app\" is not one of the pools\n", 2},
		{listeners + "rotues: [{answer: 404}]\n", "", path + ":2:1: unknown field \"rotues\": did you mean routes?\n", 2},
	} {
		filetest.Write(t, path, tc.content)
		var out, errs bytes.Buffer
		if status := run([]string{"drover-distributor", "--check", "--config", path}, &out, &errs); status != tc.status || out.String() != tc.out || errs.String() != tc.errs {
			t.Errorf("%s: got %d, %q, %q", tc.content, status, out.String(), errs.String())
		}
	}
	var out, errs bytes.Buffer
	if status := run([]string{"drover-distributor", "--config", path, "more"}, &out, &errs); status != 2 {
		t.Errorf("extra argument: %d, %q", status, errs.String())
	}
}

// Keys that other users can read have been accepted since the first release. Endless files must be rejected.
func TestCheckOfNamedFiles(t *testing.T) {
	dir := t.TempDir()
	path, keys := filepath.Join(dir, "distributor.yaml"), filepath.Join(dir, "ticket.keys")
	filetest.Write(t, keys, bytes.Repeat([]byte{1}, 80))
	filetest.Chmod(t, keys, 0o644)
	const rest = "listeners: [{address: 127.0.0.1, port: 8080}]\nroutes: [{answer: 404}]\nsession_tickets: {key_file: "
	for file, want := range map[string]string{
		keys:        "warning: session_tickets: " + keys + ": mode 0644 lets others read or write it, must be 0600, or 0640 at most\n",
		"/dev/zero": "session_tickets: /dev/zero: is not a regular file\n",
	} {
		filetest.Write(t, path, rest+file+"}\n")
		var out, errs bytes.Buffer
		if status := run([]string{"drover-distributor", "--check", "--config", path}, &out, &errs); errs.String() != want || (status == 0) != (file == keys) {
			t.Errorf("%s: got %d, %q, want %q", file, status, errs.String(), want)
		}
	}
}

func TestCheckOfUnixSockets(t *testing.T) {
	path := filepath.Join(t.TempDir(), "distributor.yaml")
	content := "listeners: [{address: 127.0.0.1, port: 8080}]\npools: [{name: app, real_servers: [unix:/run/none.sock, /etc/passwd]}]\nroutes: [{pool: app}]\n"
	filetest.Write(t, path, content)
	const want = "warning: real server unix:/run/none.sock: no such file or directory\nwarning: real server unix:/etc/passwd: not a socket\n"
	var out, errs bytes.Buffer
	if status := run([]string{"drover-distributor", "--check", "--config", path}, &out, &errs); status != 0 || errs.String() != want {
		t.Errorf("got %d, %s", status, &errs)
	}
}

// A configuration can be checked on a host without the certificates of the site. Certificates that exist must be valid.
func TestCheckWithoutCertificates(t *testing.T) {
	path := filepath.Join(t.TempDir(), "distributor.yaml")
	content := "listeners: [{address: 127.0.0.1, port: 8443, protocol: https, certificates: [{cert: site.pem, key: site.key}], basic_auth: users}]\n" +
		"pools: [{name: app, protocol: https, tls: {server_name: app, ca: ca.pem}, real_servers: ['127.0.0.1:1']}]\nroutes: [{pool: app}]\n"
	filetest.Write(t, path, content)
	var out, errs bytes.Buffer
	if status := run([]string{"drover-distributor", "--check", "--config", path}, &out, &errs); status != 0 {
		t.Errorf("got %d, %s", status, &errs)
	}
	for _, name := range []string{"site.pem", "site.key", "users", "ca.pem"} {
		if n := bytes.Count(errs.Bytes(), []byte("/"+name+" is missing or unreadable on this host")); n != 1 {
			t.Errorf("%d warnings about %s: %s", n, name, &errs)
		}
	}
	for _, name := range []string{"site.pem", "site.key"} {
		filetest.Write(t, filepath.Join(filepath.Dir(path), name), "no certificate\n")
	}
	errs.Reset()
	if status := run([]string{"drover-distributor", "--check", "--config", path}, &out, &errs); status != 2 {
		t.Errorf("with an invalid certificate: got %d, %s", status, &errs)
	}
}
