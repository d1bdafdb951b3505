package commands

import (
	"bytes"
	"strings"
	"testing"

	"github.com/drover-lb/drover/internal/testutil/filetest"
)

// Importing a file for another importer, or one without anything to import, is an error and prints no specification.
func TestImportOfTheWrongFile(t *testing.T) {
	const (
		keepalived = "virtual_server 192.0.2.10 80 {\n real_server 10.0.0.11 80 {\n }\n}\n"
		ldirectord = "virtual=192.0.2.10:80\n\treal=10.0.0.11:80 gate\n"
		rules      = "-A -t 192.0.2.10:80\n-a -t 192.0.2.10:80 -r 10.0.0.11\n"
		script     = "#!/bin/sh\nsudo ipvsadm -A -t 192.0.2.10:80\n"
		other      = "127.0.0.1 localhost\n"
		haproxy    = "defaults\n mode http\nfrontend a\n bind :80\n default_backend b\nbackend b\n server s 10.0.0.1:80\n"
		nginx      = "server {\n listen 80;\n location / { proxy_pass http://10.0.0.1; }\n}\n"
	)
	for _, tc := range []struct{ importer, text, want string }{
		{"keepalived", ldirectord, "use drover import ldirectord"},
		{"keepalived", rules, "use drover import ipvsadm"},
		{"keepalived", script, "use drover import ipvsadm"},
		{"ldirectord", keepalived, "use drover import keepalived"},
		{"ldirectord", script, "use drover import ipvsadm"},
		{"ipvsadm", keepalived, "use drover import keepalived"},
		{"ipvsadm", ldirectord, "use drover import ldirectord"},
		{"keepalived", other, "nothing to import"},
		{"ldirectord", other, "nothing to import"},
		{"ipvsadm", other, "nothing to import"},
		{"keepalived", "include conf.d/*.conf\n", "no file matches it"},
		{"ldirectord", "virtual=www.example.com:80\n\treal=10.0.0.11:80 gate\n", "nothing of"},
		{"keepalived", keepalived, ""},
		{"ldirectord", ldirectord, ""},
		{"ipvsadm", rules, ""},
		{"ipvsadm", script, ""},
		{"keepalived", haproxy, "use drover import haproxy"},
		{"ipvsadm", nginx, "use drover import nginx"},
		{"nginx", haproxy, "use drover import haproxy"},
		{"haproxy", nginx, "use drover import nginx"},
		{"nginx", keepalived, "use drover import keepalived"},
		{"haproxy", other, "no section"},
		{"nginx", "events { }\n", "nothing to import"},
		{"nginx", nginx, ""},
		{"haproxy", haproxy, ""},
	} {
		path := filetest.Temp(t, "file", tc.text)
		var out, errs bytes.Buffer
		status := run(t.Context(), []string{"drover", "import", tc.importer, path}, nil, &out, &errs)
		if (status == 0) != (tc.want == "") || !strings.Contains(errs.String(), tc.want) {
			t.Errorf("%s of %q: exit status %d, %s\nwant %q", tc.importer, tc.text, status, &errs, tc.want)
		}
	}
}
