package program

import (
	"strings"
	"testing"

	"github.com/drover-lb/drover/internal/testutil/filetest"
)

func TestKeepalivedCommands(t *testing.T) {
	for line, want := range map[string]bool{
		"pidof nginx || systemctl stop keepalived":      true,
		"/bin/systemctl restart keepalived.service":     true,
		"systemctl is-active 'keepalived'":              true,
		"service keepalived stop":                       true,
		"/etc/rc.d/init.d/keepalived stop":              true,
		"sudo pkill keepalived":                         true,
		"killall -0 keepalived":                         true,
		"kill -TERM $(cat /run/keepalived.pid)":         true,
		"[ $(ps -C keepalived --no-header | wc -l) ]":   true,
		"ps ax | grep -w keepalived | grep -v grep":     true,
		"ps ax | grep nginx | grep -v keepalived":       false,
		"# systemctl stop keepalived":                   false,
		"systemctl stop nginx # unlike keepalived":      false,
		"/etc/keepalived/notify.sh stop":                false,
		"kill $(cat /etc/keepalived/sync.pid)":          false,
		"systemctl stop nginx >>/var/log/keepalived":    false,
		"systemctl start keepalived-exporter":           false,
		"systemctl stop nginx; logger -t keepalived ok": false,
	} {
		if got := (KeepalivedScan{}).Finds(strings.Fields(line)); got != want {
			t.Errorf("%s: got %t", line, got)
		}
	}
}

func TestKeepalivedInScripts(t *testing.T) {
	path := filetest.Temp(t, "check", "#!/bin/sh\nif ! pidof nginx; then\n  pkill keepalived\nfi\n")
	scan := KeepalivedScan{}
	for _, argv := range [][]string{
		{path},
		{"/usr/bin/env", "bash", path},
		{"/bin/sh", "-c", "exec '" + path + `' "$DROVER_RIP"`},
		{"/bin/sh", "-c", `! "$@"`, "sh", path},
	} {
		if !scan.Finds(argv) {
			t.Errorf("not found in %q", argv)
		}
	}
	if scan.Finds([]string{"/no/such/script", t.TempDir(), "/dev/zero"}) {
		t.Error("found in files that are not scripts")
	}
}
