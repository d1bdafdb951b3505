package distconf

import (
	"net/netip"
	"regexp"
	"slices"
	"time"

	"github.com/drover-lb/drover/internal/conf"
	"github.com/drover-lb/drover/internal/conf/checks"
	"github.com/drover-lb/drover/internal/conf/clusterconf"
	"github.com/drover-lb/drover/internal/conf/httpconf"
)

// File is the configuration of a distributor.
type File struct {
	Distributor Options
	HTTP        httpconf.Options // for the web page and the metrics
	Listeners   []Listener
	Pools       []Pool
	Routes      []Route // the first one that matches is used
	// TicketKeyFile has the keys for TLS session tickets; the first one issues tickets. "": unless TicketPool is set, this process uses a
	// random key, which no other distributor knows.
	TicketKeyFile string
	// TicketPool is the pool for which the cluster provides session ticket keys; "": none.
	TicketPool string
	Timeouts   Timeouts
	// Cluster is nil for a distributor outside of a cluster.
	Cluster *clusterconf.Options
	// Replicated is true if the file has no listeners, pools and routes, because they are in the specification of the cluster.
	Replicated bool
	// Drained are the names of real servers that get no new requests, regardless of their weight in the pools.
	Drained []string

	// Warnings are settings that are valid but probably a mistake, and the unenforceable restrictions, for which Routes has closures.
	Warnings conf.Errors

	explicit explicitSettings // only for a specification, and a file that uses one
}

// Options configure this distributor.
type Options struct {
	Threads int    // event loops; 0: one per CPU
	Engine  Engine // for the event loops
	// ACMEStorage is the file for certificates from an ACME server.
	ACMEStorage string
	AccessLog   string // "": none; "-": standard output; otherwise a file
	LogFormat   string // format of the access log: json, common or combined
	Socket      string // Unix socket for status and metrics; "": none
}

// Engine is how event loops wait for I/O.
type Engine string

const (
	EngineAuto  Engine = "auto" // io_uring if the kernel supports and permits it
	EngineEpoll Engine = "epoll"
	EngineUring Engine = "io_uring"
)

// Protocol is the protocol of a listener.
type Protocol string

const (
	HTTP  Protocol = "http"  // routes each request
	HTTPS Protocol = "https" // like http, after terminating TLS
	TLS   Protocol = "tls"   // routes a connection by its ClientHello, without decrypting it
	TCP   Protocol = "tcp"   // routes a connection by its addresses
)

// Requests reports whether the listener routes requests instead of connections.
func (p Protocol) Requests() bool { return p == HTTP || p == HTTPS }

// TerminatesTLS reports whether the listener decrypts its connections.
func (l *Listener) TerminatesTLS() bool {
	return l.Protocol == HTTPS || l.Protocol == TCP && (len(l.Certificates) > 0 || l.ACME != nil)
}

// Listener is an address where clients connect.
type Listener struct {
	Name         string // unique; default: the port, or address and port
	Address      netip.AddrPort
	Protocol     Protocol
	Certificates []Certificate // https only, at least one: the first one for the server name is used, or the first one if none matches
	// ProxyFrom are the networks whose connections must begin with a PROXY protocol header. Other clients must not send one.
	ProxyFrom []netip.Prefix
	// ForwardedFrom are the networks whose X-Forwarded-For is trusted. From others, the field is kept, but the source address counts as the
	// client.
	ForwardedFrom []netip.Prefix
	// ClientHeader is the field, in lower case, whose last address these networks report as the client; "": see ForwardedFrom.
	ClientHeader string
	// RequestHeaders and ResponseHeaders apply to all routes; nil: no changes.
	RequestHeaders, ResponseHeaders *HeaderRules
	Policy                          *Policy // nil: none
	// MaxOfClient is the maximum number of connections per client, which is an IPv4 address or an IPv6 /64 network. 0: no limit.
	MaxOfClient int
	ClientAuth  *ClientAuth // https only; nil: no client certificates

	ErrorPages  *ErrorPages  // nil: none
	RequestID   bool         // add an X-Request-Id header to each request
	ACME        *ACME        // https only; nil: only certificates from files
	Compression *Compression // default for the routes; nil: none

	MoreAddresses []netip.AddrPort // in addition to Address, with the same port
	MinTLSVersion uint16           // https only; a version of crypto/tls, or 0 for TLS 1.2
	HostAuth      []HostAuth       // https only; replaces ClientAuth for some host names
	HeaderLimit   *HeaderLimit     // nil: only the limits of the protocols apply

	MaxConnectionAge time.Duration // after which HTTP clients are asked to reconnect; 0: no limit
}

// Addresses returns all addresses of the listener.
func (l *Listener) Addresses() []netip.AddrPort {
	return append([]netip.AddrPort{l.Address}, l.MoreAddresses...)
}

// Certificate names the files of a certificate chain and its private key, in PEM format.
type Certificate struct{ Cert, Key string }

// Pool is a group of real servers that provide the same service.
type Pool struct {
	Name    string
	Servers []Server
	Names   []NamedServer // servers with host names; [File.WithServerAddresses] adds their addresses to Servers
	Balance Balance
	// Unresolved maps the names without addresses to the reason.
	Unresolved map[string]string
	Hash       Hash // if Balance is Hashed
	// StickyCookie is the name of the cookie that assigns a client to a server; "": none.
	StickyCookie string
	Sticky       Sticky // attributes of that cookie

	Timeout        time.Duration // until the response begins, and between its parts; then 504
	TimeoutSet     bool          // Timeout is configured, so that it also applies to gRPC and event streams
	ConnectTimeout time.Duration // for connections to a real server

	// Queue is how many requests may wait for up to QueueTimeout if all servers have reached MaxConnections. Other requests get 503.
	Queue        int
	QueueTimeout time.Duration

	// After MaxFails consecutive failures, a server is ejected for FailTimeout, and for longer after each consecutive ejection. 0: never.
	MaxFails    int
	FailTimeout time.Duration
	// AdaptiveEjection is true unless fail_timeout is configured. Any success then ends an ejection, and FailTimeout is the longest
	// interval between two trials.
	AdaptiveEjection bool
	Checks           []Check

	// ForwardedFor and Forwarded select the fields that report the client to the servers: X-Forwarded-For, -Proto, -Host and -Port, and the
	// field of RFC 7239. If both are false, the fields of the client are forwarded unchanged.
	ForwardedFor, Forwarded bool

	LenientResponses bool // repair invalid responses if their meaning is clear

	SendProxy ProxyVersion // PROXY protocol header to send on each connection to a real server
	H2C       bool         // the real servers support only HTTP/2
	TLS       *ServerTLS   // nil: connections to the real servers are not encrypted

	// Port is the port of the members from the cluster, and MaxConnections their limit; Port 0: no members from the cluster.
	Port           uint16
	MaxConnections int

	// FailClosed restricts traffic to servers whose health checks have succeeded, and lets only the checks activate a backup server.
	FailClosed    bool
	OneBackup     bool // use only the first available backup server
	CloseWhenDown bool // close the connections of a server when health checks mark it down
	MinServers    int  // drains must leave at least this many servers in service; 0: no limit

	MaxTTL         time.Duration // limits the TTL of the servers' host names; 0: DefaultMaxTTL
	BufferRequests bool          // send chunked request bodies with Content-Length
	SingleRequest  bool          // each connection to a server carries one request
	SlowStart      time.Duration // over which the share of a new or recovered server grows; 0: at once

	RetryOn *RetryOn // nil: a request that a server has received is not repeated

	DirectReturn bool // the servers' replies to TLS passthrough bypass the distributor, where possible
}

// ServerTLS configures TLS for connections to real servers.
type ServerTLS struct {
	ServerName string // expected name in the server certificate; "": [Server.Host]
	CA         string // file with the CA certificates that verify it; "": the CA certificates of the host
	Cert, Key  string // files of the client certificate and its key; "": none
	Insecure   bool   // do not verify the server certificate
}

// Server is one real server of a pool.
type Server struct {
	Name           string         // unique in its pool; default: the endpoint
	Address        netip.AddrPort // invalid for a Unix socket
	Socket         string         // absolute path of a Unix socket; "" for TCP
	Weight         int            // 0: no new requests
	MaxConnections int            // concurrent requests; 0: no limit
	Backup         bool           // gets requests only if no other server of the pool is available

	Order int    // rank among the backup servers if the pool has OneBackup; the lowest is used first
	Host  string // host name that resolved to Address; "" if the address is configured
	// Fallback marks an IPv6 address of a name that also has IPv4 addresses. It is used only if none of those is available.
	Fallback bool

	ReportedDown bool      // its weight is 0 because its agent or a director has found a failure
	DrainedSince time.Time // of a stored drain; otherwise zero
	Reserve      Reserve

	CheckAddress netip.Addr // address for health checks; invalid: Address
	CheckPort    uint16     // port for all health checks; 0: the port of the check, or of Address
}

// Balance is a load balancing method.
type Balance string

const (
	LeastConn  Balance = "leastconn"  // an idle server, or else the less loaded of two random ones, by weight
	RoundRobin Balance = "roundrobin" // weighted round robin
	Hashed     Balance = "hash"       // consistent hashing
)

// HashBy is the request attribute to hash.
type HashBy string

const (
	ByClient HashBy = "client" // client address
	ByPath   HashBy = "path"
	ByCookie HashBy = "cookie" // requests without a value take turns
	ByHeader HashBy = "header" // likewise
)

// Hash configures the hash method.
type Hash struct {
	By   HashBy
	Name string // name of the cookie or header
	// Factor limits the load of each server to this percentage of its share of the active requests; at least 100. See [NoBalanceLimit].
	Factor int
}

// NoBalanceLimit is the largest [Hash.Factor]. It turns the limit off, so that load never moves a key, in a pool of any size.
const NoBalanceLimit = 10_000

// ProxyVersion is a version of the PROXY protocol.
type ProxyVersion uint8 // 0: none

// Check is a health check for real servers. It is comparable.
type Check struct {
	checks.Check
	Port uint16     // 0: the port of the real server
	Bind netip.Addr // source address; invalid: selected by the kernel
	// SendProxy is the pool's setting; 0 if the check has its own port.
	SendProxy ProxyVersion
	// Socket is the Unix socket of the real server that is probed. It is set for each probe, and empty in [Pool.Checks].
	Socket string
}

// Timeouts apply to client connections.
type Timeouts struct {
	Request   time.Duration // until the request header or the ClientHello is complete
	KeepAlive time.Duration // between requests
	Client    time.Duration // without progress while the client must send or receive
	ClientSet bool          // Client is configured, so that it also applies to gRPC
	Tunnel    time.Duration // without data in either direction, for spliced connections
	Drain     time.Duration // for active requests and connections after SIGTERM or a reload
	Upgrade   time.Duration // for the connections of a process that a new one has replaced
}

// Route defines the action for matching requests and connections. All conditions must hold; an empty one always holds.
type Route struct {
	Name string // unique; default: derived from the conditions

	Listeners   []int // indexes in File.Listeners
	Clients     []netip.Prefix
	ServerNames []Host // from the ClientHello
	ALPN        []string
	// ServerNameRegexp must match the server name as the client has sent it; nil: no condition.
	ServerNameRegexp *regexp.Regexp
	// WithoutTLS matches only connections of a tls listener that do not begin with a ClientHello. These match no other route.
	WithoutTLS bool

	// Conditions that match only requests:
	Hosts   []Host
	Paths   []Path
	Methods []string
	Headers []Field // all must hold, as for Cookies and Queries
	Cookies []Field
	Queries []Field
	// Certificate is a condition on the verified client certificate; nil: none.
	Certificate *CertificateCondition

	// Not are groups of conditions. The route does not match if all conditions of a group hold.
	Not []*Route

	// Percent limits the route to this percentage of clients, 0 to 100. The same clients are selected each time, and they remain selected
	// if it increases.
	Percent float64
	// Salt determines which clients Percent selects. Routes with the same Salt select the same clients.
	Salt uint64

	// RequestHeaders and ResponseHeaders are applied after the rules of the listener; nil: no changes.
	RequestHeaders, ResponseHeaders *HeaderRules

	Policy     *Policy     // nil: the policy of the listener applies
	ErrorPages *ErrorPages // take precedence over the pages of the listener; nil: none

	// StripPrefix is removed from the request path before AddPrefix, which is percent-encoded, is added. "": neither.
	StripPrefix, AddPrefix string

	Mirror *Mirror // another pool that receives copies of requests; may be nil

	// Compression applies to responses. If OwnCompression is false, the setting of the listener applies instead.
	Compression    *Compression
	OwnCompression bool

	// Rewrites replace the path of requests to the pool. The first one that matches is used.
	Rewrites []Rewrite

	// Locations rewrite the Location field of responses, and CookiePaths the Path attribute of cookies. The first match is used. If
	// Locations is empty and KeepLocation is false, Location is rewritten only if clients could not follow it.
	Locations, CookiePaths []Replacement
	KeepLocation           bool

	CookieFlags []CookieFlags // the first match is used

	Timeouts RouteTimeouts

	Unlogged bool // the access log omits the requests and connections of this route

	// Exactly one of these actions is set:
	Pool     int // index in File.Pools, or -1
	Redirect *Redirect
	Answer   *Answer
}

// OfRequests reports whether the route can match only requests, and no spliced connections.
func (r *Route) OfRequests() bool { return !r.FitsConnections(false) }

// FitsConnections reports whether the route can match a connection. decrypted is true if the listener has terminated its TLS.
func (r *Route) FitsConnections(decrypted bool) bool {
	if r.ofHTTP() || (r.Certificate != nil && !decrypted) {
		return false
	}
	acts := r.Blocks() || (r.Pool >= 0 && r.Policy == nil)
	return acts && !slices.ContainsFunc(r.Not, func(not *Route) bool { return !not.FitsConnections(decrypted) })
}

// ofHTTP reports whether the route has a condition that only requests can match.
func (r *Route) ofHTTP() bool {
	return len(r.Hosts)+len(r.Paths)+len(r.Methods)+len(r.Headers)+len(r.Cookies)+len(r.Queries) > 0
}

// Host is a host name or a wildcard.
type Host struct {
	Name     string // lower case, without a trailing dot
	Wildcard bool   // matches all names below Name, but not Name itself
}

// String returns the host in the format of the configuration file.
func (h Host) String() string {
	if h.Wildcard {
		return "*." + h.Name
	}
	return h.Name
}

// Match is a comparison method.
type Match uint8

const (
	Present Match = iota // any value
	Absent               // no value
	Exact
	Prefix // of paths: only whole segments
	Regexp
)

// Path is a condition on the percent-decoded path of a request.
type Path struct {
	Match  Match // Exact, Prefix or Regexp
	Value  string
	Regexp *regexp.Regexp
}

// Field is a condition on a header field, a cookie or a query parameter.
type Field struct {
	Name   string
	Match  Match
	Value  string
	Regexp *regexp.Regexp
}

// Redirect sends the client to another location.
type Redirect struct {
	Status   int
	Location []Part
	Regexps  []*regexp.Regexp // from the route's path conditions; nil if Location refers to no capture groups
}

// Part is a part of a location or header value: a text, or an attribute of the request.
type Part struct {
	Text string
	Of   PartOf
	// Groups has the index of the capture group in each regular expression, for OfGroup and OfQueryGroup. It is a pointer to keep Part
	// comparable.
	Groups *[]int
}

// PartOf is the source of a [Part].
type PartOf uint8

const (
	OfText   PartOf = iota // Part.Text
	OfHost                 // without the port
	OfPath                 // as received
	OfQuery                // including the question mark, if there is a query
	OfClient               // client address
	OfMethod
	OfScheme // http or https
	OfPort   // of the listener
	OfGroup  // capture group, encoded for a path
	OfQueryGroup
	OfRequestID // value of X-Request-Id
	OfUser      // user name from basic authentication; only in requests to servers
	OfHeader    // request header field named by Text
	// From the client certificate:
	OfCertificateSubject
	OfCertificateIssuer
	OfCertificateSerial
	OfCertificateFingerprint
	OfCertificateVerify
	OfCertificatePEM // the whole certificate, percent-encoded
)

// Answer is a fixed response from the distributor.
type Answer struct {
	Status      int
	ContentType string // "": no body
	Body        string
}
