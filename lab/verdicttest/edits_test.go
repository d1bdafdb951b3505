//go:build soak && kernel

package verdicttest

import (
	"fmt"
	"math/rand/v2"
	"regexp"
	"strings"

	"github.com/drover-lb/drover/api/spec"
)

// edited has TCP, UDP, a port list, the floating address 10.0.0.101, and distributors. Port 82 and the service spare are unused.
const edited = `vips: [10.0.0.100, 10.0.0.101]
services:
  - {name: web, address: 10.0.0.100, port: 80, scheduler: wrr, pool: web, checks: {type: http, uri: /health, status: 200, timeout: 2s}}
  - {name: dns, address: 10.0.0.100, port: 80, protocol: udp, scheduler: rr, forwarding: direct, pool: web,
     checks: {type: udp, send: x, expect: OK, timeout: 2s}}
  - {name: list, address: 10.0.0.100, port: [81, 82, 443], scheduler: wrr,
     real_servers: [{address: 10.0.0.11, weight: 10}, {address: 10.0.0.12, weight: 10, upper_threshold: 1000}]}
  - {name: edge, address: 10.0.0.100, port: 8000, scheduler: rr, checks: {type: tcp, timeout: 2s}, real_servers: [10.0.0.11, 10.0.0.12]}
  - {name: spare, address: 10.0.0.100, port: 90, pool: web}
listeners:
  - {name: front, address: 0.0.0.0, port: 8000, protocol: http}
pools:
  - {name: app, port: 80, timeout: 30s, checks: {type: http, uri: /health, timeout: 2s}, real_servers: [10.0.0.12, 10.0.0.13]}
  - {name: api, port: 81, real_servers: [{address: 10.0.0.13, weight: 2}]}
routes:
  - {name: v1, host: site, path: /api, method: GET, strip_prefix: /api, pool: api}
  - {host: [site, alias], pool: app}
`

// rewrites are edits beyond a single character, as pairs of old and new text. Some are harmless, and some are not.
var rewrites = [][]string{
	{"wrr", "wlc"},
	{"wrr", "wrr, persistence: 1m"},
	{"name: app", "name: shop", "pool: app", "pool: shop"},
	{"name: list", "name: ports", "443", "433"},
	{"name: v1", "name: v2", "strip_prefix: /api", "strip_prefix: /api, add_prefix: /v2"},
	{"82, ", ""},
	{"82, ", "82, 83, "},
	{"port: 80, scheduler", "port: [80, 88], scheduler"},
	{"  - {name: spare, address: 10.0.0.100, port: 90, pool: web}\n", ""},
	{"10.0.0.101", "10.0.0.101, 10.0.0.102"},
	{"services:", "services:\n  - {address: 10.0.0.100, port: 88, pool: web}"},
	{"services:", "services:\n  - {address: 10.0.0.101, port: 80, real_servers: [10.0.0.13]}"},
	{"{address: 10.0.0.11, weight: 10}, ", ""},
	{"weight: 10}", "weight: 10}, 10.0.0.13"},
	{"weight: 10}", "weight: 10}, {address: 10.0.0.1, weight: 10}"},
	{"weight: 10}", "weight: 0}", "1000", "1"},
	{"443], ", "443], forwarding: masquerade, "},
	{"forwarding: direct, pool: web", "forwarding: masquerade, real_servers: [10.0.0.11, 10.0.0.12]"},
	{"protocol: udp,", "protocol: udp, one_packet: true,"},
	{"listeners:", "listeners:\n  - {address: 0.0.0.0, port: 8001}"},
	{"protocol: http", "protocol: http, proxy_from: [198.18.0.0/15]"},
	{"protocol: http", "protocol: http, rate_limit: 1/s"},
	{"protocol: http", "protocol: http, rate_limit: 1000/s"},
	{"api, port: 81", "api, port: 500"},
	{"api, port: 81", "api, port: 81, send_proxy: v2"},
	{"api, port: 81", "api, port: 81, protocol: h2c"},
	{"10.0.0.13]}", "10.0.0.13, '10.0.0.11:500']}"},
	{"[10.0.0.12, 10.0.0.13]", "[10.0.0.12, 10.0.0.133]"},
	{"routes:", "routes:\n  - {path: /old, answer: 410}"},
	{"routes:", "routes:\n  - {host: alias, pool: api}"},
	{"routes:", "routes:\n  - {path: /api, answer: 403}"},
	{"method: GET", "method: GET, client: 10.0.0.0/8"},
}

// value matches the values of a specification, with the character that follows.
var value = regexp.MustCompile(`[\w./]+[,\]}]`)

// randomEdit returns a valid specification that differs from [edited], and describes the difference.
func randomEdit(r *rand.Rand) (text, description string) {
	if r.IntN(5) < 2 {
		return rewrite(r.IntN(len(rewrites)))
	}
	for values := value.FindAllStringIndex(edited, -1); ; {
		at := values[r.IntN(len(values))]
		from, to := at[0], at[1]-1
		typed := mistype(r, edited[from:to])
		text = edited[:from] + typed + edited[to:]
		if _, err := spec.ParseSpec("", []byte(text)); err == nil && text != edited {
			return text, fmt.Sprintf("%q -> %q", edited[strings.LastIndex(edited[:to], "\n")+1:to], typed)
		}
	}
}

func rewrite(i int) (text, description string) {
	return strings.NewReplacer(rewrites[i]...).Replace(edited), fmt.Sprintf("%q", rewrites[i])
}

// mistype omits, doubles, replaces or swaps a character.
func mistype(r *rand.Rand, word string) string {
	b, i := []byte(word), r.IntN(len(word))
	switch r.IntN(4) {
	case 0:
		return word[:i] + word[i+1:]
	case 1:
		return word[:i+1] + word[i:]
	case 2:
		b[i] ^= 1
	default:
		b[i], b[max(i-1, 0)] = b[max(i-1, 0)], b[i]
	}
	return string(b)
}
