// Package checks has the health checks of real servers as written in configuration files. The services of directors and the pools of
// distributors use the same types, keys and limits.
//
// keys.go has a row for each key, from which everything else follows. The destination and source of a check are read by the
// packages that use it.
package checks

import (
	"strings"
	"time"
)

// Limits of checks.
const (
	MinInterval, MaxInterval = 20 * time.Millisecond, time.Hour
	MinTimeout, MaxTimeout   = 10 * time.Millisecond, time.Minute
	MaxRiseFall              = 100
	Most                     = 16      // per service or pool
	MaxText                  = 4 << 10 // length of a text in a check, in bytes
	MaxBody                  = 64 << 10
)

// Defaults of checks.
const (
	DefaultInterval   = time.Second
	DefaultFast       = 200 * time.Millisecond
	DefaultTimeout    = time.Second
	DefaultRise       = 2
	DefaultFall       = 3
	DefaultStatus     = "200-399"
	DefaultDNSName    = "."
	DefaultDNSRecord  = "SOA"
	DefaultHelo       = "localhost"
	DefaultScriptUser = "nobody"
)

// Kind is the type of a check.
type Kind string

// Types of checks.
const (
	TCP        Kind = "tcp"    // the connection is accepted, and the steps succeed
	TLS        Kind = "tls"    // the handshake is completed, and the steps succeed
	HTTP       Kind = "http"   // a request receives the expected response
	HTTPS      Kind = "https"  // the same over TLS
	GRPC       Kind = "grpc"   // grpc.health.v1.Health/Check returns SERVING
	GRPCS      Kind = "grpcs"  // the same over TLS
	DNS        Kind = "dns"    // a query receives a reply without an error
	UDP        Kind = "udp"    // a datagram receives a reply, or at least no error
	SMTP       Kind = "smtp"   // greeting and EHLO succeed
	ICMP       Kind = "icmp"   // an echo request receives a reply
	ScriptKind Kind = "script" // a program exits with status 0
)

// Kinds has all types, in the order of the reference.
var Kinds = []Kind{TCP, TLS, HTTP, HTTPS, GRPC, GRPCS, DNS, UDP, SMTP, ICMP, ScriptKind}

// Records are the DNS record types that a check can query.
var Records = []string{"SOA", "NS", "A", "AAAA", "MX", "TXT", "SRV", "CNAME", "PTR"}

// OverTCP reports whether a dns check sends its query over TCP.
func (c *Check) OverTCP() bool { return c.Transport == TCP }

// Statuses returns the ranges in h.Status.
func (h *Request) Statuses() (ranges [][2]int) {
	for s := range strings.SplitSeq(h.Status, ",") {
		if lo, hi, err := statusRange(s); err == nil {
			ranges = append(ranges, [2]int{lo, hi})
		}
	}
	return ranges
}
