package distconf

import (
	"cmp"
	"net/netip"
	"slices"
	"strconv"
	"strings"
	"time"

	"golang.org/x/net/http/httpguts"

	"github.com/drover-lb/drover/internal/conf"
)

func (rd *reader) readPools(list conf.At[[]conf.At[rawPool]]) {
	if len(list.V) > maxPools {
		rd.Errorf(list.Pos, "pools", "%d are too many: must be at most %d", len(list.V), maxPools)
		return
	}
	for i, raw := range list.V {
		r, w := rd.In("%s", label("pools", i, raw.V.Name)), &raw.V
		p := Pool{
			Balance:        conf.OneOf(r, w.Balance, "balance", LeastConn, LeastConn, RoundRobin, Hashed),
			Timeout:        r.Duration(w.Timeout, "timeout", minTimeout, maxTimeout, DefaultTimeout),
			TimeoutSet:     w.Timeout.Set,
			ConnectTimeout: r.Duration(w.ConnectTimeout, "connect_timeout", minTimeout, 10*time.Minute, DefaultConnectTimeout),
			Queue:          int(r.Int(w.Queue, "queue", 0, 1<<20, DefaultQueue)),
			QueueTimeout:   r.Duration(w.QueueTimeout, "queue_timeout", minTimeout, maxTimeout, DefaultQueueTimeout),
			MaxFails:       int(r.Int(w.MaxFails, "max_fails", 0, 1000, DefaultMaxFails)),
			FailTimeout:    r.Duration(w.FailTimeout, "fail_timeout", 100*time.Millisecond, time.Hour, DefaultFailTimeout),
		}
		p.AdaptiveEjection = !w.FailTimeout.Set
		if r.Required(w.Name, "name", raw.Pos) {
			p.Name = name(r, w.Name)
		}
		if _, twice := rd.pools[p.Name]; twice && p.Name != "" {
			r.Errorf(w.Name.Pos, "name", "%q is already the name of another pool", p.Name)
		}
		rd.pools[p.Name] = i
		switch conf.OneOf(r, w.SendProxy, "send_proxy", "", "v1", "v2") {
		case "v1":
			p.SendProxy = 1
		case "v2":
			p.SendProxy = 2
		}
		protocol := conf.OneOf(r, w.Protocol, "protocol", "http", "http", "https", "h2c", "h2")
		if p.H2C = protocol == "h2c" || protocol == "h2"; p.H2C && p.SendProxy > 0 {
			r.Errorf(w.SendProxy.Pos, "send_proxy", "cannot be used with protocol: %s, where requests of several clients share a connection", protocol)
		}
		if p.LenientResponses = r.Bool(w.LenientResponses, "lenient_responses", false); p.LenientResponses && p.H2C {
			r.Errorf(w.LenientResponses.Pos, "lenient_responses", "requires HTTP/1.1, not protocol: %s", protocol)
		}
		if p.BufferRequests = r.Bool(w.BufferRequests, "buffer_requests", false); p.BufferRequests && p.H2C {
			r.Errorf(w.BufferRequests.Pos, "buffer_requests", "requires HTTP/1.1, not protocol: %s", protocol)
		}
		p.SingleRequest = r.Bool(w.SingleRequest, "single_request", false)
		if p.SingleRequest && p.H2C {
			r.Errorf(w.SingleRequest.Pos, "single_request", "requires HTTP/1.1, not protocol: %s", protocol)
		}
		p.SlowStart = r.Duration(w.SlowStart, "slow_start", 0, time.Hour, 0)
		p.RetryOn = retryOn(r, w.RetryOn)
		p.MaxTTL = r.Duration(w.MaxTTL, "max_ttl", time.Second, time.Hour, 0)
		p.ForwardedFor = w.ClientFields == nil
		for _, v := range w.ClientFields {
			switch conf.OneOf(r, v, "client_fields", "", "x-forwarded-for", "forwarded") {
			case "x-forwarded-for":
				p.ForwardedFor = true
			case "forwarded":
				p.Forwarded = true
			}
		}
		p.Hash = hash(r, w, &p.Balance)
		p.StickyCookie = rd.sticky(r.In("sticky"), w, p.Name)
		p.Sticky = stickyAttributes(r.In("sticky"), &w.Sticky.V, p.StickyCookie)
		p.OneBackup = conf.OneOf(r, w.Backups, "backups", "all", "all", "one") == "one"
		p.DirectReturn = rd.directReturn(r, w)
		rd.servers(r, &raw, &p)
		rd.serverTLS(r, &raw, &p, protocol == "https" || protocol == "h2")
		p.Checks = readChecks(r, w, &p)
		failover(r, w, &p)
		checkSockets(r, w, &p)
		rd.localSessions(w, &p)
		for j := range p.Checks {
			if p.Checks[j].Port == 0 {
				p.Checks[j].SendProxy = p.SendProxy
			}
		}
		rd.file.Pools = append(rd.file.Pools, p)
	}
}

// directReturn reads how the replies of a pool's servers reach the clients.
func (rd *reader) directReturn(r *conf.Reader, w *rawPool) bool {
	direct := conf.OneOf(r, w.Return, "return", "relay", "relay", "direct") == "direct"
	if direct && !slices.ContainsFunc(rd.file.Listeners, func(l Listener) bool { return l.Protocol == TLS }) {
		rd.warn(w.Return.Pos, label("pools", len(rd.file.Pools), w.Name), "return: direct has no effect without a listener with protocol: tls")
	}
	return direct
}

// serverTLS reads the TLS settings for connections to the real servers of a pool.
func (rd *reader) serverTLS(r *conf.Reader, raw *conf.At[rawPool], p *Pool, encrypted bool) {
	w := &raw.V.TLS
	switch {
	case !encrypted && w.Set:
		r.Errorf(w.Pos, "tls", "requires protocol: https or protocol: h2")
	}
	if !encrypted {
		return
	}
	in, pos := r.In("tls"), cmp.Or(w.Pos, raw.Pos)
	t := &ServerTLS{ServerName: strings.Clone(w.V.ServerName.Text), CA: rd.optionalPath(w.V.CA), Cert: rd.optionalPath(w.V.Cert), Key: rd.optionalPath(w.V.Key),
		Insecure: !in.Bool(w.V.Verify, "verify", true)}
	switch {
	case (t.Cert == "") != (t.Key == ""):
		in.Errorf(cmp.Or(w.V.Cert.Pos, w.V.Key.Pos), "cert", "cert and key must be set together")
	case !t.Insecure && t.ServerName == "" && !p.onlyNames():
		in.Errorf(pos, "server_name", "is required to verify the certificate: write the name in the certificate, or verify: false")
	case t.Insecure && t.CA != "":
		in.Errorf(w.V.CA.Pos, "ca", "has no effect with verify: false")
	}
	p.TLS = t
}

// onlyNames reports whether all servers of the pool have host names.
func (p *Pool) onlyNames() bool { return len(p.Names) > 0 && len(p.Servers) == 0 && p.Port == 0 }

// optionalPath returns "" if no file is set.
func (rd *reader) optionalPath(v conf.Value) string {
	if v.Text == "" {
		return ""
	}
	return rd.path(v)
}

// sticky returns the name of the cookie for sticky sessions, or "" if they are disabled.
func (rd *reader) sticky(r *conf.Reader, w *rawPool, pool string) string {
	raw := &w.Sticky.V
	if !w.Sticky.Set || !r.Bool(raw.Enabled, "enabled", true) {
		return ""
	}
	name := strings.Clone(r.String(raw.Cookie, "lb_"+pool))
	if !httpguts.ValidHeaderFieldName(name) || len(name) > 100 {
		r.Errorf(raw.Cookie.Pos, "cookie", "%q is not a valid cookie name: must be 1 to 100 letters, digits, underscores and hyphens", name)
	}
	for i := range rd.file.Pools {
		if p := &rd.file.Pools[i]; p.StickyCookie == name {
			r.Errorf(cmp.Or(raw.Cookie.Pos, w.Sticky.Pos), "cookie", "%q is also the cookie of pool %q: clients would lose their sessions in both pools", name, p.Name)
		}
	}
	return name
}

// hash reads the hash settings. They imply balance: hash.
func hash(r *conf.Reader, w *rawPool, balance *Balance) Hash {
	if w.Hash.Set && w.Balance.Set && *balance != Hashed {
		r.Errorf(w.Hash.Pos, "hash", "requires balance: hash, not %s", w.Balance.Text)
	}
	if !w.Hash.Set && *balance != Hashed {
		return Hash{}
	}
	*balance = Hashed
	r, raw := r.In("hash"), &w.Hash.V
	h := Hash{By: conf.OneOf(r, raw.By, "by", ByClient, ByClient, ByPath, ByCookie, ByHeader), Name: strings.Clone(raw.Name.Text)}
	factor := int64(NoBalanceLimit)
	if h.By == ByPath { // moving a path costs a cache miss, but moving another key loses a session
		factor = DefaultBalanceFactor
	}
	h.Factor = int(r.Int(raw.BalanceFactor, "balance_factor", 101, NoBalanceLimit, factor))
	named := h.By == ByCookie || h.By == ByHeader
	switch {
	case !named && raw.Name.Set:
		r.Errorf(raw.Name.Pos, "name", "requires by: cookie or by: header, not %s", h.By)
	case named && r.Required(raw.Name, "name", w.Hash.Pos) && !httpguts.ValidHeaderFieldName(h.Name):
		r.Errorf(raw.Name.Pos, "name", "%q is not the name of a %s", h.Name, h.By)
	}
	return h
}

// serverAddress reads the IP address of a real server.
func serverAddress(r *conf.Reader, v conf.Value) netip.Addr {
	if _, err := netip.ParseAddr(v.Text); err != nil {
		r.Errorf(v.Pos, "address", "%q is neither an IPv4 or IPv6 address nor a host name", v.Text)
		return netip.Addr{}
	}
	return r.Addr(v, "address")
}

func (rd *reader) servers(r *conf.Reader, raw *conf.At[rawPool], p *Pool) {
	w := &raw.V
	port := r.Int(w.Port, "port", 1, 65535, 0)
	most := r.Int(w.MaxConnections, "max_connections", 0, 1<<20, 0)
	if rd.clustered {
		p.Port, p.MaxConnections = uint16(port), int(most)
	}
	switch {
	case w.RealServers.Set:
	case !rd.clustered:
		r.Errorf(cmp.Or(w.RealServers.Pos, raw.Pos), "real_servers", "is required: write real_servers: [] if there are none")
	case !w.Port.Set:
		r.Errorf(raw.Pos, "port", "is required: the port of the members from the cluster")
	}
	if n := len(w.RealServers.V); n > maxServers {
		r.Errorf(w.RealServers.Pos, "real_servers", "%d are too many: must be at most %d", n, maxServers)
		return
	}
	names, addresses, weight := map[string]bool{}, map[Endpoint]bool{}, 0
	for i, x := range w.RealServers.V {
		if r.Stopped() {
			break
		}
		in := r.In("%s", label("real_servers", i, x.V.Name, x.V.Address))
		s := Server{
			Name:           name(in, x.V.Name),
			Weight:         int(in.Int(x.V.Weight, "weight", 0, 65535, 1)),
			MaxConnections: int(in.Int(x.V.MaxConnections, "max_connections", 0, 1<<20, most)),
			Backup:         in.Bool(x.V.Backup, "backup", false),
		}
		if p.OneBackup && s.Backup {
			s.Order = i
		}
		checkTarget(in, w, &x.V, &s)
		if !in.Required(x.V.Address, "address", x.Pos) {
			continue
		}
		if path, ok := socketPath(x.V.Address.Text); ok {
			if !socketServer(in, &x.V, path, &s) {
				continue
			}
			weight += rd.add(in, &x.V, p, s, names, addresses)
			continue
		}
		host, own := splitPort(x.V.Address)
		if own.Set && x.V.Port.Set {
			in.Errorf(x.V.Port.Pos, "port", "is already part of the address %s", x.V.Address.Text)
		} else if own.Set {
			x.V.Port = own
		}
		if !x.V.Port.Set && !w.Port.Set {
			in.Errorf(x.Pos, "port", "is required, here or as the default of the pool")
			continue
		}
		at := uint16(in.Int(x.V.Port, "port", 1, 65535, port))
		one := conf.OneOf(in, x.V.Resolve, "resolve", "all", "all", "one") == "one"
		if name := strings.ToLower(strings.TrimSuffix(host.Text, ".")); isHostName(name) {
			s.Address = netip.AddrPortFrom(netip.Addr{}, at)
			if s.Name == "" {
				s.Name = name + ":" + strconv.Itoa(int(at))
			}
			if names[s.Name] {
				in.Errorf(x.V.Address.Pos, "address", "%q is already a real server of this pool", s.Name)
			}
			names[s.Name] = true
			weight += s.Weight
			p.Names = append(p.Names, NamedServer{Server: s, Host: strings.Clone(strings.ToLower(host.Text)), One: one})
			continue
		} else if x.V.Resolve.Set {
			in.Errorf(x.V.Resolve.Pos, "resolve", "requires a host name, not %s", host.Text)
		}
		s.Address = netip.AddrPortFrom(serverAddress(in, host), at)
		if a := s.Address.Addr(); !a.IsValid() || s.Address.Port() == 0 {
			continue // reported already
		} else if a.IsUnspecified() || a.IsMulticast() {
			in.Errorf(x.V.Address.Pos, "address", "%s is not the address of a host", a)
		}
		weight += rd.add(in, &x.V, p, s, names, addresses)
	}
	if weight == 0 && w.RealServers.Set && p.Port == 0 {
		rd.warn(w.RealServers.Pos, label("pools", len(rd.file.Pools), w.Name), "has no real server with a weight above 0: all its requests get 503")
	}
}

// add appends a real server to a pool, and returns its weight. names and addresses are those of the pool so far.
func (rd *reader) add(r *conf.Reader, w *rawServer, p *Pool, s Server, names map[string]bool, addresses map[Endpoint]bool) int {
	at := s.Endpoint()
	if s.Name == "" {
		s.Name = at.String()
	}
	if addresses[at] {
		r.Errorf(w.Address.Pos, "address", "%s is already a real server of this pool", at)
	} else if names[s.Name] {
		r.Errorf(w.Name.Pos, "name", "%q is already a real server of this pool", s.Name)
	}
	names[s.Name], addresses[at] = true, true
	p.Servers = append(p.Servers, s)
	return s.Weight
}
