package spec

import (
	"strings"
	"testing"

	"github.com/drover-lb/drover/internal/conf/checks"
	"github.com/drover-lb/drover/internal/conf/notifyconf"
)

const (
	noSite    = "vips: []\nservices: []\n"
	inCluster = "cluster: {name: a, key_file: k, voters: [{name: a, address: 10.0.0.5}]"
	aRouter   = "bgp: {as: 1, peers: [{address: 10.0.0.1, as: 2"
	aMail     = "director: {notify: [{mail: {smtp_server: m, email_from: a@example.com, email_to: b@example.com, "
)

func withServiceKeys(keys string) string {
	return "vips: []\nservices: [{address: 192.0.2.10, port: 80, " + keys + "}]\n"
}

func withCheckKeys(keys string) string {
	return withServiceKeys("real_servers: [10.0.0.11], checks: {" + keys + "}")
}

// Each file has EMPTY in place of a restriction. A daemon must start with null, and no form may be accepted as a new text.
func TestEmptyRestrictionsAreRefused(t *testing.T) {
	for _, text := range []string{
		noSite + "director: {scripts: true, script_users: EMPTY}",
		noSite + "http: {tls: EMPTY}",
		noSite + `http: {tls: {listen: "10.0.0.5:9443", cert: c, key: k, users_file: u, client_ca: EMPTY}}`,
		noSite + aRouter + ", password_file: EMPTY}]}",
		noSite + aRouter + ", ttl_security: EMPTY}]}",
		noSite + aRouter + "}], advertisements: [{vips: 192.0.2.0/24, peers: EMPTY}]}",
		noSite + `director: {notify: [{webhook: "https://a.example", secret_file: EMPTY}]}`,
		noSite + `director: {notify: [{webhook: "https://a.example", ca: EMPTY}]}`,
		noSite + `director: {notify: [{webhook: "https://a.example", events: EMPTY}]}`,
		noSite + aMail + "tls: EMPTY}}]}",
		noSite + aMail + "auth_file: EMPTY}}]}",
		noSite + aMail + "ca: EMPTY}}]}",
		inCluster + "}\ndirector: {role_hooks: [{script: [/bin/true], groups: EMPTY}]}",
		inCluster + ", trackers: [{name: t, command: [/bin/true], groups: EMPTY}]}",
		inCluster + ", trackers: [{name: t, check: {type: tcp, port: 1, expect: EMPTY}}]}",
		withServiceKeys("real_servers: [], min_servers: EMPTY"),
		withServiceKeys("real_servers: [{address: 10.0.0.11, upper_threshold: EMPTY}]"),
		withCheckKeys("type: http, status: EMPTY"),
		withCheckKeys("type: http, body: EMPTY"),
		withCheckKeys("type: tcp, send: a, expect: EMPTY"),
		withCheckKeys("type: udp, send: a, expect: EMPTY"),
		withCheckKeys("type: tcp, steps: EMPTY"),
		withCheckKeys("type: tcp, steps: [{send: a, expect: EMPTY}]"),
		withCheckKeys("type: https, server_name: a, ca: EMPTY"),
		withCheckKeys("type: https, server_name: a, cert: EMPTY, key: EMPTY"),
	} {
		for _, empty := range []string{"null", "[]", `""`} {
			f, err := Parse("file", []byte(strings.ReplaceAll(text, "EMPTY", empty)))
			switch {
			case err != nil && empty == "null":
				t.Errorf("%s\nno daemon would start: %v", text, err)
			case err == nil && f.Warnings.Refusal() == nil:
				t.Errorf("%s\nis accepted with %s", text, empty)
			}
		}
	}
}

func TestEmptyRestrictionsAreClosed(t *testing.T) {
	parse := func(text string) *File {
		t.Helper()
		f, err := Parse("file", []byte(text))
		if err != nil {
			t.Fatal(err)
		}
		return f
	}
	f := parse(noSite + "director: {scripts: true, script_users: null}")
	if f.Director.Permit(&checks.Script{Command: "/bin/true", User: "root"}) == nil {
		t.Error("root may run programs")
	}
	if a := parse(noSite + aRouter + "}], advertisements: [{vips: 192.0.2.0/24, peers: []}]}").BGP.Advertisements[0]; len(a.Peers) == 0 {
		t.Error("all routers get the routes")
	}
	for _, keys := range []string{"tls: null", "ca: /ca.pem"} {
		if mode := parse(noSite + aMail + keys + "}}]}").Notify[0].Mail.TLS; mode != notifyconf.Required {
			t.Errorf("%s: TLS is %s", keys, mode)
		}
	}
	if f := parse(noSite + "http: {listen: []}"); !f.HTTP.Written || len(f.HTTP.Listen) > 0 || len(f.Warnings) > 0 {
		t.Errorf("an empty list of addresses gives %+v", f.HTTP)
	}
	for _, keys := range []string{"type: http, body: null", "type: tcp, expect: null", "type: udp, send: a, expect: null",
		"type: tcp, steps: [{send: a, expect: null}]"} {
		for role, closed := range map[string]bool{"": false, ", selects_role: true": true} {
			text, _ := parse(withCheckKeys(keys + role)).Spec.FormatAndHash()
			saved, err := ParseSpec("saved", text)
			if err != nil || len(saved.Warnings.Unenforceable()) > 0 || strings.Contains(string(text), `\S]`) != closed {
				t.Errorf("%s%s is saved as:\n%s%v", keys, role, text, err)
			}
		}
	}
}
