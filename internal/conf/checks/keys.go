package checks

import (
	"time"

	"github.com/drover-lb/drover/internal/conf"
)

// A new key takes a field in Check, a field in Raw and a row in keys, all in this file; its description in keys.txt; and the code in the
// probe that uses it. Its default must be the zero value of its field, because programs also create checks without reading them.

// Check is a health check of a real server. It is comparable.
type Check struct {
	Kind Kind

	Interval time.Duration // time between the starts of two probes, ± 10% at random
	Fast     time.Duration // the same while results differ from the current state; at most Interval
	Timeout  time.Duration // of one probe
	Rise     int           // number of consecutive successes that mark a server up
	Fall     int           // number of consecutive failures that mark it down

	HTTP   Request   // http and https
	TLS    Handshake // tls, https and grpcs
	Script Script

	Service string // grpc and grpcs: name of the service; "" for the server as a whole
	Name    string // dns: name to query, with a final dot
	Record  string // dns: record type, such as SOA
	Send    string // udp: the payload of the datagram
	Expect  string // udp: regular expression that the reply must match; "" accepts any reply
	Helo    string // smtp: name of the client in the greeting

	Steps         Steps // tcp, tls and udp: exchanges with the server; for udp at most one, instead of Send and Expect
	ReplyOptional bool  // udp: silence is success; only an ICMP error or a reply that does not match is a failure
	// Transport is the protocol of a dns check, TCP or UDP, as written. "" is UDP too.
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

// Raw is a check as written in a file.
type Raw struct {
	Type         conf.Value `yaml:"type"`
	Path         conf.Value `yaml:"path"`
	Port         conf.Value `yaml:"port"`
	Bind         conf.Value `yaml:"bind"`
	Mark         conf.Value `yaml:"mark"`
	Interval     conf.Value `yaml:"interval"`
	FastInterval conf.Value `yaml:"fast_interval"`
	Timeout      conf.Value `yaml:"timeout"`
	Rise         conf.Value `yaml:"rise"`
	Fall         conf.Value `yaml:"fall"`
	Method       conf.Value `yaml:"method"`
	URI          conf.Value `yaml:"uri"`
	Host         conf.Value `yaml:"host"`
	Headers      conf.List  `yaml:"headers"`
	Status       conf.List  `yaml:"status"`
	Body         conf.Value `yaml:"body"`
	ServerName   conf.Value `yaml:"server_name"`
	CA           conf.Value `yaml:"ca"`
	Cert         conf.Value `yaml:"cert"`
	Key          conf.Value `yaml:"key"`
	Verify       conf.Value `yaml:"verify"`
	Service      conf.Value `yaml:"service"`
	Name         conf.Value `yaml:"name"`
	Record       conf.Value `yaml:"record"`
	Send         conf.Value `yaml:"send"`
	Expect       conf.Value `yaml:"expect"`
	Helo         conf.Value `yaml:"helo"`
	Command      conf.List  `yaml:"command"`
	User         conf.Value `yaml:"user"`
	MinWeight    conf.Value `yaml:"min_weight"`
	MaxWeight    conf.Value `yaml:"max_weight"`

	Steps        conf.At[[]conf.At[RawStep]] `yaml:"steps"`
	RequireReply conf.Value                  `yaml:"require_reply"`
	Protocol     conf.Value                  `yaml:"protocol"`
	WeightHeader conf.Value                  `yaml:"weight_header"`
	SelectsRole  conf.Value                  `yaml:"selects_role"`

	Empty conf.EmptyKeys `yaml:"-"`
}

// Types of checks that share keys.
var (
	requesting = []Kind{HTTP, HTTPS}
	encrypted  = []Kind{TLS, HTTPS, GRPCS}
	exchanging = []Kind{TCP, TLS, UDP}
	scripts    = []Kind{ScriptKind}
)

// keys has a row for each key, in the order in which they are read and written. That order is part of the hash of a specification.
var keys = []Key{
	{Name: "type", Users: Everyone},

	// The destination and the source depend on the service, the pool or the tracker, so their packages read and write them.
	{Name: "path", Users: Everyone &^ Trackers},
	{Name: "port", Users: Everyone},
	{Name: "bind", Users: Pools},
	{Name: "mark", WhyNotInPools: "distributors may not mark packets"},

	{Name: "interval", Users: Everyone &^ Trackers, TrackerKey: "every",
		codec: timing(duration(func(c *Check) *time.Duration { return &c.Interval }, MinInterval, MaxInterval, DefaultInterval))},
	{Name: "fast_interval", Users: Everyone &^ Trackers,
		codec: timing(codec{(*reader).fastInterval, writeFastInterval})},
	{Name: "timeout", Users: Everyone &^ Trackers, TrackerKey: "timeout",
		codec: duration(func(c *Check) *time.Duration { return &c.Timeout }, MinTimeout, MaxTimeout, DefaultTimeout)},
	{Name: "rise", Users: Everyone &^ Trackers, TrackerKey: "rise",
		codec: count(func(c *Check) *int { return &c.Rise }, DefaultRise)},
	{Name: "fall", Users: Everyone &^ Trackers, TrackerKey: "fall",
		codec: timing(count(func(c *Check) *int { return &c.Fall }, DefaultFall))},
	{Name: "selects_role", Users: Everyone &^ Trackers, TrackerKey: "selects_role",
		codec: quoted(flag(func(c *Check) *bool { return &c.SelectsRole }, false))},

	{Name: "method", Kinds: requesting, Users: Everyone,
		codec: text(func(c *Check) *string { return &c.HTTP.Method }, "GET", (*reader).method)},
	{Name: "uri", Kinds: requesting, Users: Everyone,
		codec: text(func(c *Check) *string { return &c.HTTP.URI }, "/", (*reader).uri)},
	{Name: "host", Kinds: requesting, Users: Everyone,
		codec: text(func(c *Check) *string { return &c.HTTP.Host }, "", (*reader).hostHeader)},
	{Name: "headers", Kinds: requesting, Users: Everyone,
		codec: codec{(*reader).headers, writeHeaders}},
	{Name: "status", Kinds: requesting, Users: Everyone,
		codec: codec{(*reader).status, writeStatus}},
	{Name: "body", Kinds: requesting, Users: Everyone,
		codec: text(func(c *Check) *string { return &c.HTTP.Body }, "", (*reader).expression)},
	{Name: "weight_header", Kinds: requesting, Users: Sources | SourceRole,
		codec: text(func(c *Check) *string { return &c.HTTP.WeightHeader }, "", (*reader).headerName)},

	{Name: "service", Kinds: []Kind{GRPC, GRPCS}, Users: Everyone,
		codec: text(func(c *Check) *string { return &c.Service }, "", (*reader).text)},

	{Name: "name", Kinds: []Kind{DNS}, Users: Everyone,
		codec: text(func(c *Check) *string { return &c.Name }, DefaultDNSName, (*reader).domain)},
	{Name: "record", Kinds: []Kind{DNS}, Users: Everyone,
		codec: text(func(c *Check) *string { return &c.Record }, DefaultDNSRecord, (*reader).record)},
	{Name: "protocol", Kinds: []Kind{DNS}, Users: Everyone,
		codec: codec{(*reader).protocol, writeProtocol}},

	{Name: "send", Kinds: exchanging, Users: Everyone,
		codec: text(func(c *Check) *string { return &c.Send }, "", ofDatagram((*reader).text))},
	{Name: "expect", Kinds: exchanging, Users: Everyone,
		codec: text(func(c *Check) *string { return &c.Expect }, "", ofDatagram((*reader).expression))},
	{Name: "require_reply", Kinds: []Kind{UDP}, Users: Everyone,
		codec: quoted(flag(func(c *Check) *bool { return &c.ReplyOptional }, true))},
	{Name: "steps", Kinds: exchanging, Users: Everyone,
		codec: codec{(*reader).exchange, writeSteps}},

	{Name: "helo", Kinds: []Kind{SMTP}, Users: Everyone,
		codec: text(func(c *Check) *string { return &c.Helo }, DefaultHelo, (*reader).helo)},

	// Pools and sources reject the type script as a whole.
	{Name: "command", Kinds: scripts, Users: Everyone &^ SourceRole,
		codec: codec{(*reader).command, writeCommand}},
	{Name: "user", Kinds: scripts, Users: Everyone &^ SourceRole,
		codec: text(func(c *Check) *string { return &c.Script.User }, DefaultScriptUser, (*reader).user)},
	{Name: "min_weight", Kinds: scripts, Users: Pools | Sources,
		codec: codec{(*reader).minWeight, writeMinWeight}},
	{Name: "max_weight", Kinds: scripts, Users: Pools | Sources,
		codec: codec{(*reader).maxWeight, writeMaxWeight}},

	{Name: "server_name", Kinds: encrypted, Users: Everyone,
		codec: codec{(*reader).serverName, writeServerName}},
	{Name: "ca", Kinds: encrypted, Users: Pools | Trackers,
		codec: text(func(c *Check) *string { return &c.TLS.CA }, "", (*reader).file)},
	{Name: "cert", Kinds: encrypted, Users: Pools | Trackers,
		codec: text(func(c *Check) *string { return &c.TLS.Cert }, "", (*reader).file)},
	{Name: "key", Kinds: encrypted, Users: Everyone &^ SourceRole, // it requires cert, which sources reject
		codec: text(func(c *Check) *string { return &c.TLS.Key }, "", (*reader).file)},
	{Name: "verify", Kinds: encrypted, Users: Everyone,
		codec: flag(func(c *Check) *bool { return &c.TLS.Insecure }, true)},
}
