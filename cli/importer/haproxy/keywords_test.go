package haproxy

import (
	"fmt"
	"strings"
	"testing"

	"github.com/drover-lb/drover/cli/importer/importtest"
	"github.com/drover-lb/drover/internal/testutil/filetest"
)

func TestLinesThatResembleHarmlessOnes(t *testing.T) {
	key := filetest.Temp(t, "ca.pem", "-----BEGIN PRIVATE KEY-----\nAAAA\n-----END PRIVATE KEY-----\n")
	for _, c := range []struct{ global, proxy, outcome, note string }{
		{"harden.reject-privileged-ports.tcp on", "", "closed", "does not know"},
		{".if feature(A)\ntune.bufsize 65536\n.endif", "", "closed", "known during the import"},
		{"", "http-request set-mark 1", "a /", "not marked"},
		{"", "option h1-case-adjust-bogus-server", "a /", "letter case"},
		{"", ".if feature(QUIC)\nbind quic4@:443 ssl crt /a.pem\n.endif", "a /", "HTTP/3"},
		{"", "bind :443 ssl crt /a.pem verify required ca-file " + key, "a /", "only certificates"},
	} {
		r := importtest.Import(t, Read, "global\n"+c.global+"\nlisten a\nmode http\nbind :80\nserver s 10.0.0.1:80\n"+c.proxy+"\n")
		got, report := r.Outcome(importtest.Request{Target: "/"}), fmt.Sprint(r.Site.Report())
		if got != c.outcome || !strings.Contains(report, c.note) {
			t.Errorf("%+v: got %s\n%s", c, got, report)
		}
	}
}

func TestLoadMovesHashedClientsOnlyOnRequest(t *testing.T) {
	for lines, want := range map[string]int{
		"balance source": 10_000,
		"stick-table type ip size 1k\nstick on src":                  10_000,
		"balance uri\nhash-balance-factor 125":                       10_000,
		"balance uri\nhash-type consistent\nhash-balance-factor 125": 125,
	} {
		r := importtest.Import(t, Read, "listen a\nmode http\nbind :80\nserver s 10.0.0.1:80\n"+lines+"\n")
		if got := r.File.Pools[0].Hash.Factor; got != want {
			t.Errorf("%q: got %d, want %d\n%s", lines, got, want, r.Text)
		}
	}
}
