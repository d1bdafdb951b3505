package proxymodel

import (
	"cmp"
	"strconv"
	"strings"
	"time"

	"github.com/drover-lb/drover/cli/importer"
)

// Site is the configuration of a distributor, with the origin of each part. Fields with a yaml tag are keys of its file.
type Site struct {
	Source    string // file or directory
	Globals   Globals
	Listeners []*Listener
	Pools     []*Pool
	Sections  []*Section // in the order of the source

	// Spellings matches the request targets whose path the old proxy reads differently from a route.
	Spellings string
	// Decodes is true if the old proxy decodes and normalizes a path before it compares it.
	Decodes  bool
	Refusals []Refusal
	// PublishesPage is true if routes lead to the distributor's own page. All routes then get names, because the default names on that page
	// would show their paths, hosts and clients.
	PublishesPage bool
	// Closures are the places that refuse what the old proxy may have served. Resolve adds the closed rules.
	Closures []Closure

	caveats    []string
	draftPools []*Pool // that only the drafts of closed routes use
	pools      poolIndex
	closureAt  map[string]int // positions in Closures by text
}

// Globals are the top-level keys of the file.
type Globals struct {
	Timeouts struct {
		Request   time.Duration `yaml:"request"`
		KeepAlive time.Duration `yaml:"keep_alive"`
		Client    time.Duration `yaml:"client"`
		Tunnel    time.Duration `yaml:"tunnel"`
		Drain     time.Duration `yaml:"drain"`
	} `yaml:"timeouts"`
	Distributor struct {
		AccessLog struct {
			Path   string `yaml:"path,short"`
			Format string `yaml:"format"`
		} `yaml:"access_log"`
	} `yaml:"distributor"`
}

// Protocols of listeners.
const (
	HTTP  = "http"
	HTTPS = "https"
	TCP   = "tcp"
	TLS   = "tls"
)

// Listener is a port on which clients connect, with all of its rules.
type Listener struct {
	Addresses []string
	Port      int
	Protocol  string
	ListenerSettings
	Rules Rules // for connections, an answer closes the connection
	Plain Rules // of a tls listener: for connections that do not begin with a ClientHello
	From  []*Section
	By    *Statement

	Ambiguities []Ambiguity
	FirstFields []FirstField
}

// ListenerSettings are the keys of a listener other than its address and protocol.
type ListenerSettings struct {
	Certificates     []Certificate `yaml:"certificates"`
	MinTLSVersion    string        `yaml:"min_tls_version"`
	ClientAuth       []ClientAuth  `yaml:"client_auth,one"`
	ProxyFrom        []string      `yaml:"proxy_from,one"`
	ForwardedFrom    []string      `yaml:"forwarded_from,one"`
	ClientHeader     string        `yaml:"client_header"`
	MaxPerClient     int           `yaml:"max_connections_per_client"`
	HeaderLimit      HeaderLimit   `yaml:"header_limit"`
	MaxConnectionAge time.Duration `yaml:"max_connection_age"`
}

// Certificate names the files of a certificate chain and its key.
type Certificate struct {
	Cert string `yaml:"cert"`
	Key  string `yaml:"key"`
}

// NoteRenewal reports a certificate of certbot, whose renewal needs the old proxy.
func NoteRenewal(file string, by *Statement) {
	if strings.Contains(file, "/letsencrypt/") {
		by.Approximate("certbot's renewal stops if it needs the old proxy; replace the listener's certificates with acme: {names: [...]}")
	}
}

// RevocationCaveat is how a distributor's use of revocation lists differs from that of nginx and HAProxy.
const RevocationCaveat = "clients are also accepted if the list of their issuer is missing or has expired"

// ClientAuth requests client certificates.
type ClientAuth struct {
	CA    string   `yaml:"ca"`
	CRL   string   `yaml:"crl"`
	Mode  string   `yaml:"mode"`
	Hosts []string `yaml:"hosts,one"`
}

func (l *Listener) requests() bool { return l.Protocol == HTTP || l.Protocol == HTTPS }

// String returns the port, or the address and port of a listener that does not use all addresses of the host.
func (l *Listener) String() string {
	if len(l.Addresses) != 1 || l.Addresses[0] == "0.0.0.0" || l.Addresses[0] == "::" {
		return "port " + strconv.Itoa(l.Port)
	}
	return endpoint(l.Addresses[0], l.Port)
}

func endpoint(address string, port int) string {
	if strings.Contains(address, ":") {
		address = "[" + address + "]"
	}
	return address + ":" + strconv.Itoa(port)
}

// Section starts a part of the source.
func (s *Site) Section(at importer.Place, title string) *Section {
	out := &Section{Place: at, Title: title}
	s.Sections = append(s.Sections, out)
	return out
}

// PoolName returns a valid and unused name for a pool that resembles the wanted one.
func (s *Site) PoolName(wanted string) string {
	name := strings.Trim(strings.Map(func(r rune) rune {
		if 'a' <= r && r <= 'z' || 'A' <= r && r <= 'Z' || '0' <= r && r <= '9' || r == '.' || r == '_' || r == '-' {
			return r
		}
		return '-'
	}, wanted), "-._")
	name = cmp.Or(name[:min(len(name), 50)], "pool")
	out := name
	for i := 2; s.Pool(out) != nil; i++ {
		out = name + "-" + strconv.Itoa(i)
	}
	return out
}

// The longest timeouts that a distributor accepts.
const (
	MaxTimeout        = 24 * time.Hour
	MaxConnectTimeout = 10 * time.Minute
)

// Timeout returns the timeout of a distributor that is closest to d, where 0 disables it, and records the outcome.
func Timeout(d, longest time.Duration, by *Statement) time.Duration {
	const shortest = 10 * time.Millisecond
	out := min(max(d, shortest), longest)
	if d == 0 {
		out = longest
	}
	if out != d {
		by.Approximate("the timeout is " + FormatDuration(out) + ": a distributor's timeouts are between 10ms and " + FormatDuration(longest))
	}
	by.Done("")
	return out
}

// FormatDuration returns a duration in the largest unit that represents it exactly.
func FormatDuration(d time.Duration) string {
	for _, u := range []struct {
		size time.Duration
		name string
	}{{time.Hour, "h"}, {time.Minute, "m"}, {time.Second, "s"}} {
		if d%u.size == 0 {
			return strconv.FormatInt(int64(d/u.size), 10) + u.name
		}
	}
	return strconv.FormatInt(d.Milliseconds(), 10) + "ms"
}
