// Package checks has the health checks of real servers as written in configuration files. The services of directors and the pools of
// distributors use the same types, keys and limits.
//
// The destination and source of a check are read by the packages that use it.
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

// Check is a health check of a real server. It is comparable.
type Check struct {
	Kind Kind

	Interval time.Duration // time between the starts of two probes, ± 10% at random
	Fast     time.Duration // the same while results differ from the current state; at most Interval
	Timeout  time.Duration // of one probe
	Rise     int           // number of consecutive successes that mark a server up
	Fall     int           // number of consecutive failures that mark it down

	Request Request   // http and https
	TLS     Handshake // tls, https and grpcs
	Script  Script

	Service string // grpc and grpcs: name of the service; "" for the server as a whole
	Name    string // dns: name to query, with a final dot
	Record  string // dns: record type, such as SOA
	Send    string // udp: the payload of the datagram
	Expect  string // udp: regular expression that the reply must match; "" accepts any reply
	Helo    string // smtp: name of the client in the greeting

	Steps         Steps // tcp, tls and udp: exchanges with the server; for udp at most one, instead of Send and Expect
	ReplyOptional bool  // udp: silence is success; only an ICMP error or a reply that does not match is a failure
	// Transport is the protocol of a dns check, TCP or UDP, if it was chosen; "" for the default of its service or pool.
	Transport Kind
	// SelectsRole is set if an unexpected reply means that the server has another role, and is not a fault.
	SelectsRole bool
}

// Handshake has the TLS options of a check. Files are read for each probe, so they can be replaced at any time.
type Handshake struct {
	ServerName string // name in SNI and in the certificate
	CA         string // file with trusted certificates; "": the certificates of the system
	Cert, Key  string // files of the client certificate; "" for none
	Insecure   bool   // do not verify the certificate
}

// Script is a program whose exit status is the result: 0 means success, anything else failure. With Dynamic, 2 and above mean success too,
// and set the weight of the server to the status minus 2, limited to Min and Max.
type Script struct {
	Command  string // program and arguments, separated by newlines; the program is an absolute path
	User     string // name of the user that runs it
	Dynamic  bool
	Min, Max uint32
}

// Request has the request and the expected response of an HTTP check. Its lists are stored as strings, so that it is comparable.
type Request struct {
	Method  string // default GET
	URI     string // begins with a slash
	Host    string // "": the address of the probe
	Headers string // lines of "Name: value"
	Status  string // ranges such as "200-399,418"
	Body    string // regular expression that the first MaxBody bytes must match; "" for none
	// WeightHeader is the response header that sets the weight of the server; "" for none. Weight 0 is a success, whatever the status.
	WeightHeader string
}

// Statuses returns the ranges in h.Status.
func (h *Request) Statuses() (ranges [][2]int) {
	for s := range strings.SplitSeq(h.Status, ",") {
		if lo, hi, err := statusRange(s); err == nil {
			ranges = append(ranges, [2]int{lo, hi})
		}
	}
	return ranges
}
