package apiserver

import (
	"encoding/json"
	"strings"
	"testing"
)

// Clients retry a 503, so invalid input must have a status 4xx. It must not change anything.
func TestInvalidInput(t *testing.T) {
	t.Parallel()
	x := newDeployment(t)
	first := x.apply(siteOnPort(80))
	version := x.apply(siteOnPort(81) + "sources: [{name: k, addresses: [192.0.2.128/26]}]\n")
	content := func(text string) string {
		b, _ := json.Marshal(text)
		return `{"content": ` + string(b)
	}
	valid, long := content(siteOnPort(82)), strings.Repeat("x", 5000)
	for name, request := range map[string]string{
		"no YAML":                   `PUT /v1/spec {"content": "{"}`,
		"a NUL":                     `PUT /v1/spec {"content": "\u0000"}`,
		"no body":                   `PUT /v1/spec null`,
		"a key of the own file":     `PUT /v1/spec {"content": "director: {interface: x}"}`,
		"an unknown interface":      `PUT /v1/spec {"content": "vips: [{address: 192.0.2.10, interface: a/b}]\nservices: []"}`,
		"an invalid condition":      `PUT /v1/spec ` + valid + `, "if_version": "1.x"}`,
		"a huge condition":          `PUT /v1/spec ` + valid + `, "if_version": "99999999999999999999.1"}`,
		"a negative verification":   `PUT /v1/spec ` + valid + `, "verify_seconds": -1}`,
		"a huge verification":       `PUT /v1/spec ` + valid + `, "verify_seconds": 1e300}`,
		"verifying no YAML":         `PUT /v1/spec {"content": "{", "verify_seconds": 1}`,
		"a plan of no YAML":         `POST /v1/plan {"content": "{"}`,
		"a rollback to no version":  `POST /v1/rollback {"version": "x"}`,
		"a rollback to version 0":   `POST /v1/rollback {"version": "0.0"}`,
		"a rollback to the future":  `POST /v1/rollback {"version": "9.9"}`,
		"a rollback's condition":    `POST /v1/rollback {"if_version": "x"}`,
		"a misspelt dry run":        `POST /v1/rollback {"dryrun": true}`,
		"a misspelt version":        `POST /v1/rollback {"to": "` + first + `"}`,
		"restoring no version":      `POST /v1/history/x/rollback {}`,
		"a long server":             `POST /v1/servers/drain {"server": "` + long + `"}`,
		"a server of two lines":     `POST /v1/servers/drain {"server": "a\nb"}`,
		"an invalid service":        `POST /v1/servers/drain {"server": "web1", "service": "TCP x"}`,
		"a drain's condition":       `POST /v1/servers/drain {"server": "web1", "if_version": "x"}`,
		"a tiny deadline":           `POST /v1/servers/drain {"server": "web1", "deadline_seconds": -1e-9}`,
		"an undrain of nothing":     `POST /v1/servers/undrain {"server": "10.9.9.9:0"}`,
		"progress in no service":    `GET /v1/servers/drain?server=web1&service=x null`,
		"an unknown source":         `PUT /v1/sources/x {"content": "services: []"}`,
		"a source of no YAML":       `PUT /v1/sources/k {"content": "{"}`,
		"a source's foreign VIP":    `PUT /v1/sources/k {"content": "vips: [10.9.9.9]\nservices: []"}`,
		"a source's condition":      `PUT /v1/sources/k {"content": "services: []", "if_version": "x"}`,
		"a source's rollback":       `POST /v1/sources/k/history/x/rollback {}`,
		"a source's report":         `POST /v1/sources/x/report {}`,
		"counters of no service":    `POST /v1/zero {"service": "x"}`,
		"a huge timeout":            `PUT /v1/timeouts {"tcp": 4294967295}`,
		"an unknown recipient":      `POST /v1/notify/test {"name": "x"}`,
		"a handover to nobody":      `POST /v1/handover {"to": "x"}`,
		"an unknown key operation":  `POST /v1/keys {"op": "x"}`,
		"unknown tickets":           `POST /v1/tickets {"op": "x"}`,
		"events after no number":    `GET /v1/events?after=x null`,
		"a doctor on no node":       `GET /v1/doctor?node=x null`,
		"a doctor without any node": `GET /v1/doctor null`,
	} {
		parts := strings.SplitN(request, " ", 3)
		if status := x.ask(parts[0], parts[1], json.RawMessage(parts[2]), new(any)); status/100 != 4 {
			t.Errorf("%s: status %d", name, status)
		}
		if now := x.d.Document().Version; now != version {
			t.Errorf("%s: has stored version %s", name, now)
			version = now
		}
	}
}
