package commands

import (
	"regexp"
	"testing"

	"github.com/drover-lb/drover/internal/testutil/filetest"
)

func TestImportReportAndStrict(t *testing.T) {
	const (
		pass   = "location / { proxy_pass http://10.0.0.1; }"
		closed = "server { server_name b.example; " + pass + " }\nserver { server_name a.example; limit_rate 1k; sendfile on; " + pass +
			"\nlocation /admin { frobnicate on; proxy_pass http://10.0.0.1; } location /static { root /srv; } }"
	)
	for _, tc := range []struct {
		importer, text, report string
		strict                 int
	}{
		{"nginx", "server { " + pass + " }", `^Also different, .*64 KiB.*Translated or harmless:.*0 approximated, 0 not translated\n$`, 0},
		{"nginx", closed, `^Closed, .*\n  /admin on a\.example \(port 80\) now answers 501\n    \S+:3: not translated: frobnicate on: .*` +
			`keep nginx behind the distributor.*Behaves differently:\n  \S+ not translated: limit_rate 1k: .*` +
			`Translated or harmless:.*sendfile on.*2 places closed\n`, 1},
		{"nginx", "server { location /a { proxy_pass http://10.0.0.1; } }", `parameters \(/a;b=1\), so.*built-in root`, 0},
		{"haproxy", "listen a\n bind :80\n balance source\n server s 10.0.0.1:80\n", `^Also different, [^\n]*\n  \S+:3: .*the hash differs`, 0},
		{"haproxy", "listen a\n mode http\n bind :80\n redirect location /b if { path /a }\n server s 10.0.0.1:80\n", `after decoding`, 0},
		{"haproxy", "listen a\n bind :80\n server s 10.0.0.1:80\n", `^Also different, .*retries.*timeouts.*keepalive.*0 not translated\n$`, 0},
		{"haproxy", "listen a\n bind :80\n bind :81 interface eth1\n server s 10.0.0.1:80\n", `^Closed, .*\n  port 81 now has no listener\n`, 1},
		{"haproxy", "listen a\n bind :80\n server s 10.0.0.1:80 source 10.0.0.9\n", `^Behaves differently:`, 1},
		{"ipvsadm", "-A -t 192.0.2.10:80\n", "", 0},
		{"ldirectord", "virtual=192.0.2.10:80\n\tfrobnicate=1\n\treal=10.0.0.11:80 gate\n", "frobnicate", 1},
	} {
		file := filetest.Temp(t, "old.conf", tc.text)
		status, out, report := drover(t.Context(), "", "import", tc.importer, "--all", file)
		if status != 0 || !regexp.MustCompile("(?s)"+tc.report).MatchString(report) {
			t.Errorf("%s: exit status %d, want 0 and %s in\n%s", tc.text, status, tc.report, report)
		}
		if status, same, _ := drover(t.Context(), "", "import", tc.importer, "--strict", file); status != tc.strict || same != out {
			t.Errorf("%s with --strict: exit status %d, want %d and the same output\n%s", tc.text, status, tc.strict, same)
		}
	}
}
