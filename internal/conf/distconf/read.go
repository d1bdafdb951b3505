package distconf

import (
	"cmp"
	"crypto/tls"
	"fmt"
	"net/netip"
	"path/filepath"
	"strconv"
	"strings"
	"time"

	"github.com/drover-lb/drover/internal/conf"
	"github.com/drover-lb/drover/internal/conf/clusterconf"
	"github.com/drover-lb/drover/internal/conf/httpconf"
)

// Limits and defaults.
const (
	maxThreads   = 1024
	maxListeners = 1024
	maxAddresses = 64 // per listener
	maxPools     = 10_000
	maxServers   = 10_000 // per pool
	maxRoutes    = 100_000
	maxName      = 63
	maxText      = 4 << 10 // maximum length of patterns in bytes
	maxSocket    = 107     // bytes; size of sun_path without the terminating zero

	DefaultSocket         = "/run/drover/distributor.sock"
	DefaultTimeout        = time.Minute // for the response of a pool
	DefaultConnectTimeout = 5 * time.Second
	DefaultQueue          = 1024
	DefaultQueueTimeout   = 5 * time.Second
	DefaultMaxFails       = 3
	DefaultFailTimeout    = 10 * time.Second
	DefaultBalanceFactor  = 150 // percent; only for a hash of the path
	DefaultMaxTTL         = 10 * time.Second

	minTimeout, maxTimeout = 10 * time.Millisecond, 24 * time.Hour
)

// DefaultTimeouts apply to files without timeouts.
var DefaultTimeouts = Timeouts{
	Request: 10 * time.Second, KeepAlive: time.Minute, Client: 30 * time.Second, Tunnel: time.Hour, Drain: 30 * time.Second,
	Upgrade: 7 * 24 * time.Hour,
}

// Load reads the configuration file of a distributor. If the content is invalid, the error has type [conf.Errors] and lists all problems in
// the order of the file. Otherwise it is the error of the file system.
func Load(path string) (*File, error) {
	var raw rawFile
	r, err := conf.Load(path, &raw)
	if err != nil {
		return nil, err
	}
	return read(path, r, &raw)
}

// Parse is like Load for content that is already in memory. name is the file name in error messages, and relative paths are resolved from
// its directory.
func Parse(name string, content []byte) (*File, error) {
	var raw rawFile
	r, err := conf.Parse(name, content, &raw)
	if err != nil {
		return nil, err
	}
	return read(name, r, &raw)
}

// reader converts raw structs to a File.
type reader struct {
	*conf.Reader
	name      string
	file      *File
	listeners map[string]int // indexes by name, port, and address with port; -1 if several listeners have the port
	pools     map[string]int
	clustered bool // pools can have members from the cluster
	shared    bool // the content is the specification of a cluster

	origins  []origin  // by index in file.Routes, from [reader.enforce] on
	closures []closure // not inserted yet
	closed   int       // number of inserted closures
}

func newReader(name string, r *conf.Reader) *reader {
	return &reader{Reader: r, name: name, file: &File{}, listeners: map[string]int{}, pools: map[string]int{}}
}

// serves reads listeners, pools and routes.
func (rd *reader) serves(raw *rawFile) {
	clearEmptyKeys(raw)
	rd.readListeners(raw.Listeners)
	rd.readPools(raw.Pools)
	rd.listenerPolicies(raw.Listeners.V)
	rd.readRoutes(raw.Routes)
	rd.acmeNames(raw.Listeners.V)
}

func read(name string, r *conf.Reader, raw *rawFile) (*File, error) {
	rd := newReader(name, r)
	rd.distributor(&raw.Distributor)
	rd.file.HTTP = httpconf.Read(r, raw.HTTP, name, rd.warn)
	rd.timeouts(&raw.Timeouts)
	rd.file.Cluster = clusterconf.Read(r, raw.Cluster, clusterconf.Distributor, name)
	rd.clustered = raw.Cluster.Set
	if rd.file.Replicated = raw.replicated(); !rd.file.Replicated {
		rd.serves(raw)
	} else {
		rd.file.explicit = explicitIn(raw)
	}
	rd.tickets(&raw.SessionTickets)
	if err := r.Err(); err != nil {
		return nil, err
	}
	rd.enforce(raw)
	return rd.file, nil
}

// tickets reads the source of the session ticket keys.
func (rd *reader) tickets(t *conf.At[rawTickets]) {
	r, pool := rd.In("session_tickets"), t.V.Pool
	switch {
	case !t.Set:
	case pool.Set && t.V.KeyFile.Set:
		r.Errorf(pool.Pos, "pool", "cannot be combined with key_file")
	case pool.Set && rd.file.Cluster == nil:
		r.Errorf(pool.Pos, "pool", "requires cluster, which provides the keys")
	case pool.Set && !clusterconf.ValidName(pool.Text):
		r.Errorf(pool.Pos, "pool", "%q must be %s", pool.Text, clusterconf.NameRule)
	case pool.Set:
		rd.file.TicketPool = strings.Clone(pool.Text)
	case r.Required(t.V.KeyFile, "key_file", t.Pos):
		rd.file.TicketKeyFile = rd.path(t.V.KeyFile)
	}
}

// warn adds a warning about a setting that is valid but probably a mistake.
func (rd *reader) warn(pos conf.Pos, place, format string, args ...any) {
	if len(rd.file.Warnings) >= conf.MaxErrors {
		return
	}
	rd.file.Warnings = append(rd.file.Warnings, &conf.Error{File: rd.name, Pos: pos, Place: place, Message: fmt.Sprintf(format, args...)})
}

// path reads a file name. Relative names are resolved from the directory of the configuration file.
func (rd *reader) path(v conf.Value) string {
	if v.Text == "" || filepath.IsAbs(v.Text) {
		return strings.Clone(v.Text)
	}
	return filepath.Join(filepath.Dir(rd.name), v.Text)
}

func (rd *reader) distributor(raw *rawDistributor) {
	r, o := rd.In("distributor"), &rd.file.Distributor
	o.Threads = int(r.Int(raw.Threads, "threads", 0, maxThreads, 0))
	o.Engine = conf.OneOf(r, raw.Engine, "engine", EngineAuto, EngineAuto, EngineEpoll, EngineUring)
	rd.accessLog(r.In("access_log"), &raw.AccessLog)
	if o.ACMEStorage = DefaultACMEStorage; raw.ACMEStorage.Text != "" {
		o.ACMEStorage = rd.path(raw.ACMEStorage)
	}
	o.Socket = strings.Clone(r.String(raw.Socket, DefaultSocket))
	if s := o.Socket; s != "" && (!filepath.IsAbs(s) || len(s) > maxSocket || strings.ContainsFunc(s, unprintable)) {
		r.Errorf(raw.Socket.Pos, "socket", "%q must be an absolute path of at most %d printable characters, or empty to disable the socket", s, maxSocket)
	}
}

func unprintable(c rune) bool { return c < ' ' || c == 0x7f }

func (rd *reader) timeouts(raw *rawTimeouts) {
	r, t, def := rd.In("timeouts"), &rd.file.Timeouts, &DefaultTimeouts
	t.Request = r.Duration(raw.Request, "request", minTimeout, maxTimeout, def.Request)
	t.KeepAlive = r.Duration(raw.KeepAlive, "keep_alive", minTimeout, maxTimeout, def.KeepAlive)
	t.Client = r.Duration(raw.Client, "client", minTimeout, maxTimeout, def.Client)
	t.ClientSet = raw.Client.Set
	t.Tunnel = r.Duration(raw.Tunnel, "tunnel", minTimeout, maxTimeout, def.Tunnel)
	t.Drain = r.Duration(raw.Drain, "drain", 0, maxTimeout, def.Drain)
	t.Upgrade = r.Duration(raw.Upgrade, "upgrade", 0, 365*24*time.Hour, def.Upgrade)
}

// required returns a list, and reports an error if it is missing, empty or too long.
func required[T any](r *conf.Reader, list conf.At[[]T], field, what string, most int) []T {
	pos := cmp.Or(list.Pos, conf.Pos{Line: 1, Column: 1})
	switch n := len(list.V); {
	case n == 0:
		r.Errorf(pos, field, "is required: %s", what)
	case n > most:
		r.Errorf(pos, field, "%d are too many: must be at most %d", n, most)
		return nil
	}
	return list.V
}

func (rd *reader) readListeners(list conf.At[[]conf.At[rawListener]]) {
	addresses := map[netip.AddrPort]int{}
	for i, raw := range required(rd.Reader, list, "listeners", "list at least one, such as {address: 127.0.0.1, port: 8080}", maxListeners) {
		r, w := rd.In("%s", label("listeners", i, raw.V.Name, raw.V.Port)), &raw.V
		l := Listener{Protocol: conf.OneOf(r, w.Protocol, "protocol", HTTP, HTTP, HTTPS, TLS, TCP)}
		if all := listenerAddresses(r, &raw, addresses); len(all) > 0 {
			l.Address, l.MoreAddresses = all[0], append(l.MoreAddresses, all[1:]...)
		}
		l.ProxyFrom = prefixes(r, w.ProxyFrom, "proxy_from")
		l.ForwardedFrom = prefixes(r, w.ForwardedFrom, "forwarded_from")
		if len(w.ForwardedFrom) > 0 && !l.Protocol.Requests() {
			r.Errorf(w.ForwardedFrom[0].Pos, "forwarded_from", "requires protocol http or https, not %s", l.Protocol)
		}
		l.ClientHeader = clientHeader(r, w)
		l.RequestHeaders = headerRules(r.In("request_headers"), &w.RequestHeaders, true)
		l.ResponseHeaders = headerRules(r.In("response_headers"), &w.ResponseHeaders, false)
		if (w.RequestHeaders.Set || w.ResponseHeaders.Set || w.RequestID.Set) && !l.Protocol.Requests() {
			r.Errorf(raw.Pos, "", "request_headers, response_headers and request_id require protocol http or https, not %s", l.Protocol)
		}
		if l.RequestID = r.Bool(w.RequestID, "request_id", false); l.RequestID {
			l.RequestHeaders, l.ResponseHeaders = withRequestID(l.RequestHeaders), withRequestID(l.ResponseHeaders)
		}
		l.Compression = compression(r.In("compression"), &w.Compression)
		if w.Compression.Set && !l.Protocol.Requests() {
			r.Errorf(w.Compression.Pos, "compression", "requires protocol http or https, not %s", l.Protocol)
		}
		rd.certificates(r, &raw, &l)
		rd.clientAuth(r.In("client_auth"), w.ClientAuth, &l)
		l.MinTLSVersion = minTLSVersion(r, w.MinTLSVersion, &l)
		l.HeaderLimit = headerLimit(r.In("header_limit"), &w.HeaderLimit, l.Protocol)
		port := w.Port.Text
		l.Name = name(r, w.Name)
		if _, taken := rd.listeners[port]; l.Name == "" && !taken {
			l.Name = port
		} else if l.Name == "" {
			l.Name = l.Address.String()
		}
		rd.addListener(r, w, l, i)
	}
}

// listenerAddresses reads the addresses of a listener. used maps the addresses of earlier listeners to their lines.
func listenerAddresses(r *conf.Reader, raw *conf.At[rawListener], used map[netip.AddrPort]int) (out []netip.AddrPort) {
	w := &raw.V
	if len(w.Address) == 0 {
		r.Required(conf.Value{}, "address", raw.Pos)
		return nil
	}
	if len(w.Address) > maxAddresses {
		r.Errorf(w.Address[0].Pos, "address", "%d are too many: must be at most %d", len(w.Address), maxAddresses)
		return nil
	}
	for _, v := range w.Address {
		if !r.Required(v, "address", raw.Pos) || !r.NoPort(v, "address") {
			return nil
		}
	}
	if !r.Required(w.Port, "port", raw.Pos) {
		return nil
	}
	port := uint16(r.Int(w.Port, "port", 1, 65535, 0))
	for _, v := range w.Address {
		at := netip.AddrPortFrom(r.Addr(v, "address"), port)
		if line, twice := used[at]; twice && at.Addr().IsValid() && port > 0 {
			r.Errorf(v.Pos, "address", "%s is already used by the listener in line %d", at, line)
		}
		used[at] = v.Pos.Line
		out = append(out, at)
	}
	return out
}

const needsTLS = "requires protocol https, not %s; a tcp listener with certificates or acme also terminates TLS"

// minTLSVersion returns 0 if v is not set.
func minTLSVersion(r *conf.Reader, v conf.Value, l *Listener) uint16 {
	if v.Set && !l.TerminatesTLS() {
		r.Errorf(v.Pos, "min_tls_version", needsTLS, l.Protocol)
	}
	versions := map[string]uint16{"1.0": tls.VersionTLS10, "1.1": tls.VersionTLS11, "1.2": tls.VersionTLS12, "1.3": tls.VersionTLS13}
	return versions[conf.OneOf(r, v, "min_tls_version", "", "1.0", "1.1", "1.2", "1.3")]
}

// addListener adds a listener under all names that routes can use for it.
func (rd *reader) addListener(r *conf.Reader, w *rawListener, l Listener, i int) {
	if w.Name.Set {
		if first, taken := rd.listeners[l.Name]; taken && first >= 0 {
			r.Errorf(w.Name.Pos, "name", "%q is already the name of listeners[%d]", l.Name, first)
		}
		rd.listeners[l.Name] = i
	}
	for _, at := range l.Addresses() {
		rd.listeners[at.String()] = i
	}
	port := strconv.Itoa(int(l.Address.Port()))
	if _, several := rd.listeners[port]; several {
		i = -1
	}
	rd.listeners[port] = i
	rd.file.Listeners = append(rd.file.Listeners, l)
}

func (rd *reader) certificates(r *conf.Reader, raw *conf.At[rawListener], l *Listener) {
	list := raw.V.Certificates
	l.ACME = rd.acme(r.In("acme"), &raw.V.ACME)
	switch able := l.Protocol == HTTPS || l.Protocol == TCP; {
	case !able && l.ACME != nil:
		r.Errorf(raw.V.ACME.Pos, "acme", needsTLS, l.Protocol)
	case !able && list.Set:
		r.Errorf(list.Pos, "certificates", "require protocol https, not %s; a tcp listener can also have them", l.Protocol)
		return
	case l.Protocol == TCP && list.Set && len(list.V) == 0 && l.ACME == nil:
		r.Errorf(list.Pos, "certificates", "is empty: add a certificate, or remove the key to accept connections without TLS")
	case l.Protocol == HTTPS && len(list.V) == 0 && l.ACME == nil:
		r.Errorf(cmp.Or(list.Pos, raw.Pos), "certificates", "is required with protocol https, such as [{cert: site.pem, key: site.key}], or acme: EMAIL to obtain them from Let's Encrypt")
	}
	for i, c := range list.V {
		in := r.In("certificates[%d]", i)
		if in.Required(c.V.Cert, "cert", c.Pos) && in.Required(c.V.Key, "key", c.Pos) {
			l.Certificates = append(l.Certificates, Certificate{rd.path(c.V.Cert), rd.path(c.V.Key)})
		}
	}
}

func prefixes(r *conf.Reader, list conf.List, field string) (out []netip.Prefix) {
	for _, v := range list {
		p := r.Prefix(v, field)
		switch {
		case !p.IsValid():
		case p != p.Masked():
			r.Errorf(v.Pos, field, "%s has host bits set: the network is %s", v.Text, p.Masked())
		default:
			out = append(out, p)
		}
	}
	return out
}

// label identifies a list element in error messages by its index and its first name that is set.
func label(list string, i int, names ...conf.Value) string {
	s := fmt.Sprintf("%s[%d]", list, i)
	for _, n := range names {
		if n.Text != "" {
			return s + " (" + strconv.Quote(n.Text) + ")"
		}
	}
	return s
}

// name reads a name. It returns "" if the name is missing or invalid.
func name(r *conf.Reader, v conf.Value) string {
	if !v.Set {
		return ""
	}
	ok := v.Text != "" && len(v.Text) <= maxName
	for i := 0; ok && i < len(v.Text); i++ {
		c := v.Text[i]
		ok = 'a' <= c && c <= 'z' || 'A' <= c && c <= 'Z' || '0' <= c && c <= '9' || i > 0 && strings.IndexByte("._-", c) >= 0
	}
	if !ok {
		r.Errorf(v.Pos, "name", "%q is not a name: must be 1 to %d letters, digits, dots, hyphens and underscores, starting with a letter or digit", v.Text, maxName)
		return ""
	}
	return strings.Clone(v.Text)
}
