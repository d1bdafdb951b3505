// Package secrettest has configurations with a distinct marker in every key that can hold a secret, and searches outputs for the markers.
package secrettest

import (
	"bufio"
	"fmt"
	"io"
	"net"
	"net/http"
	"regexp"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/drover-lb/drover/internal/testutil/nettest"
)

var (
	marker  = regexp.MustCompile(`(?i)MARKER\d{4}`)
	markers atomic.Int32
)

// Mark replaces each @@ with a new marker of 10 characters, and each further pair of arguments like [strings.NewReplacer].
func Mark(text string, pairs ...string) string {
	text = strings.NewReplacer(pairs...).Replace(text)
	for strings.Contains(text, "@@") {
		text = strings.Replace(text, "@@", fmt.Sprintf("MARKER%04d", markers.Add(1)%10000), 1)
	}
	return text
}

// Search fails the test if an output has a marker.
func Search(t testing.TB, where, output string) {
	t.Helper()
	for _, at := range marker.FindAllStringIndex(output, 3) {
		t.Errorf("%s shows a secret: %s", where, output[max(0, at[0]-80):at[1]])
	}
}

// Has reports whether an output has a marker.
func Has(output string) bool { return marker.MatchString(output) }

// Echo starts a server that rejects everything and quotes it, and returns its port.
func Echo(t testing.TB) string {
	return nettest.Port(nettest.Serve(t, "tcp", "127.0.0.1:0", func(c net.Conn) {
		line, _ := bufio.NewReader(c).ReadString('\n')
		_, _ = io.WriteString(c, line)
	}))
}

// Webhook is a recipient of notifications that rejects each one and quotes its request. It passes on the bodies unless the channel is full.
func Webhook(bodies chan<- string) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		b, _ := io.ReadAll(r.Body)
		select {
		case bodies <- string(b):
		default:
		}
		http.Error(w, "Cannot POST "+r.RequestURI+" with "+r.Header.Get("Authorization"), http.StatusNotFound)
	}
}

const (
	httpCheck  = `{type: http, port: ECHO, uri: "/health?key=@@", headers: ["Authorization: Bearer @@"]`
	sendCheck  = `{type: tcp, port: ECHO, send: 'AUTH @@\r\n', expect: OK`
	stepsCheck = `{type: tcp, port: ECHO, steps: [{send: 'AUTH @@\r\n', expect: OK}]`
	quickly    = `, path: rip, interval: 50ms, fall: 1}`

	handling = `request_headers: {set: {X-A: "@@"}, add: {X-B: "@@"}}
    response_headers: {set: {X-A: "@@"}, add: {X-B: "@@"}, add_on_success: {X-C: "@@"}}
    basic_auth: {users: ["ann:{SHA}@@AAAAAAAAAAAAAAAAA="]}
    forward_auth: {pool: auth, uri: "/auth?key=@@", sign_in: "https://login.example/?key=@@"}
    error_pages: {503: {file: PAGE, headers: {X-A: "@@"}}}`
	fields     = `[{name: a, exact: "@@"}, {name: b, prefix: "@@"}, {name: c, regexp: "@@"}]`
	conditions = `header: ` + fields + `, cookie: ` + fields + `, query: ` + fields
)

// The configurations, for [Mark]. ECHO is the port of [Echo].
const (
	// Services are the VIPs and services of a specification, with the real server SERVER.
	Services = `
vips: [192.0.2.10]
services:
  - {name: web, address: 192.0.2.10, port: 80, real_servers: [{name: web1, address: SERVER}], checks: [` + httpCheck + quickly + `]}
  - {name: send, address: 192.0.2.10, port: 81, real_servers: [SERVER], checks: [` + sendCheck + quickly + `]}
  - {name: steps, address: 192.0.2.10, port: 82, real_servers: [SERVER], checks: [` + stepsCheck + quickly + `]}
  - name: script
    address: 192.0.2.10
    port: 83
    real_servers: [SERVER]
    checks: [{type: script, command: [/bin/false, MARKER0000]` + quickly + `]
`

	// Distribution has a listener at PORT, with the error page PAGE. A request for /fail reaches a server that is down.
	Distribution = `
pools:
  - {name: web, real_servers: [{name: web1, address: "127.0.0.1:ECHO"}], checks: [` + httpCheck + quickly + `]}
  - {name: send, real_servers: ["127.0.0.1:ECHO"], checks: [` + sendCheck + quickly + `]}
  - {name: auth, real_servers: ["127.0.0.1:ECHO"], checks: [` + stepsCheck + quickly + `]}
routes:
  - {path: /fail, not: {query: {name: key, exact: "@@"}}, pool: send, basic_auth: false, request_headers: {set: {X-A: "@@"}}}
  - {` + conditions + `, redirect: "https://a.example/?key=@@"}
  - {path: /a, not: {` + conditions + `}, redirect: {location: "https://a.example/?key=@@"}}
  - {path: /b, rewrite: "/c?key=@@", pool: web}
  - pool: web
    rewrite: [{regexp: "^/d", to: "/e?key=@@"}]
    rewrite_location: [{from: "/f?key=@@", to: "/g?key=@@"}]
    rewrite_cookie_path: [{from: "/f?key=@@", to: "/g?key=@@"}]
    ` + handling + `
listeners:
  - address: 127.0.0.1
    port: PORT
    ` + handling + `
`

	// ACMEListener continues Distribution in the file of a distributor.
	ACMEListener = `  - address: 127.0.0.1
    port: SECURE
    protocol: https
    acme: {names: a.example, directory: "https://127.0.0.1:ECHO/", challenge: dns-01, dns: {command: [/bin/false, "@@"]}}
`

	// Director is the file of a director that is the only voter, at the address GOSSIP. WEBHOOK is the URL of a [Webhook].
	Director = `
director:
  interface: eth0
  socket: ""
  script_commands: [{command: [/bin/false, MARKER0000]}]
  notify:
    - {name: hook, events: all, webhook: "WEBHOOK/@@?key=@@", headers: ["Authorization: Bearer @@"]}
    - {name: script, events: all, script: [/bin/false, "@@"]}
  role_hooks:
    - {name: all, script: [/bin/false, "@@"]}
    - {name: each, active: [/bin/false, "@@"], standby: [/bin/false, "@@"], fault: [/bin/false, "@@"], stop: [/bin/false, "@@"]}
cluster:
  name: d1
  key_file: key
  lease: 2s
  voters: [{name: d1, address: "GOSSIP"}]
  trackers:
    - {name: command, required: false, command: [/bin/false, "@@"]}
    - {name: script, required: false, check: {type: script, command: [/bin/false, "@@"]}}
    - {name: http, required: false, address: 127.0.0.1, check: ` + httpCheck + `}}
    - {name: send, required: false, address: 127.0.0.1, check: ` + sendCheck + `}}
    - {name: steps, required: false, address: 127.0.0.1, check: ` + stepsCheck + `}}
`

	// LoadByHTTP, LoadByScript and Tickets are parts of the file of an agent.
	LoadByHTTP   = `load: {http: "http://127.0.0.1:ECHO/load?key=@@"}`
	LoadByScript = `load: {script: [/bin/false, "@@"]}`
	Tickets      = `tickets: {format: raw, path: FILE, reload: [/bin/false, "@@"]}`
)
