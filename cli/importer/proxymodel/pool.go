package proxymodel

import (
	"cmp"
	"net/netip"
	"reflect"
	"strings"
	"time"

	"github.com/drover-lb/drover/cli/importer"
	"github.com/drover-lb/drover/internal/conf/distconf"
)

// Pool is a group of real servers.
type Pool struct {
	Name string `yaml:"name"`
	PoolSettings
	At   importer.Place // determines the order of pools
	From *Section

	positions map[string]int // in Servers; see AddServer
}

// PoolSettings are the keys of a pool other than its name.
type PoolSettings struct {
	Protocol         string        `yaml:"protocol"`
	TLS              ServerTLS     `yaml:"tls"`
	Balance          string        `yaml:"balance"`
	Hash             Hash          `yaml:"hash"`
	Sticky           *Sticky       `yaml:"sticky"`
	Timeout          time.Duration `yaml:"timeout"`
	ConnectTimeout   time.Duration `yaml:"connect_timeout"`
	QueueTimeout     time.Duration `yaml:"queue_timeout"`
	MaxFails         *int          `yaml:"max_fails"`
	FailTimeout      time.Duration `yaml:"fail_timeout"`
	RetryOn          []any         `yaml:"retry_on,one"` // "timeout", and statuses
	SlowStart        time.Duration `yaml:"slow_start"`
	MaxTTL           time.Duration `yaml:"max_ttl"`
	SendProxy        string        `yaml:"send_proxy"`
	LenientResponses bool          `yaml:"lenient_responses"`
	BufferRequests   bool          `yaml:"buffer_requests"`
	SingleRequest    bool          `yaml:"single_request"`
	FailClosed       bool          `yaml:"fail_closed"`
	CloseWhenDown    bool          `yaml:"close_when_down"`
	Backups          string        `yaml:"backups"`
	Checks           []Check       `yaml:"checks"`
	Servers          []Server      `yaml:"real_servers"`
}

// ServerTLS are the TLS settings of connections to real servers.
type ServerTLS struct {
	ServerName string `yaml:"server_name"`
	CA         string `yaml:"ca"`
	Cert       string `yaml:"cert"`
	Key        string `yaml:"key"`
	Verify     *bool  `yaml:"verify"`
}

// Hash is the attribute of a request that selects its server.
type Hash struct {
	By     string `yaml:"by,short"`
	Name   string `yaml:"name"`
	Factor int    `yaml:"balance_factor"` // 0: as in the old proxies, load does not move a key to another server
}

// Sticky is the cookie that keeps a client on its server.
type Sticky struct {
	Enabled  bool   `yaml:"enabled,short"`
	Cookie   string `yaml:"cookie"`
	Secure   bool   `yaml:"secure"`
	SameSite string `yaml:"same_site"`
	Domain   string `yaml:"domain"`

	DrainTimeout time.Duration `yaml:"drain_timeout"`
}

// SessionDrain is the drain_timeout for sources that keep the sessions of a drained server without a limit.
const SessionDrain = 30 * time.Minute

// Server is a real server.
type Server struct {
	Address        string `yaml:"address,short"`
	Weight         *int   `yaml:"weight"`
	MaxConnections int    `yaml:"max_connections"`
	Backup         bool   `yaml:"backup"`
	CheckAddress   string `yaml:"check_address"`
	CheckPort      int    `yaml:"check_port"`
}

// HasName reports whether the address has a host name.
func (s Server) HasName() bool {
	_, err := netip.ParseAddrPort(s.Address)
	return err != nil && !strings.HasPrefix(s.Address, distconf.SocketPrefix)
}

// key returns the same text for all spellings of the address.
func (s Server) key() string {
	if at, err := netip.ParseAddrPort(s.Address); err == nil {
		return at.String()
	}
	if s.HasName() {
		return strings.ToLower(strings.Replace(s.Address, ".:", ":", 1))
	}
	return s.Address
}

func (s Server) weight() int { return *cmp.Or(s.Weight, new(1)) }

// AddServer adds a real server. A pool has each address once, so a repeated one gets the sum of the weights and limits.
func (p *Pool) AddServer(s Server, by *Statement) {
	i, repeated := p.positions[s.key()]
	if !repeated {
		if p.positions == nil {
			p.positions = map[string]int{}
		}
		p.positions[s.key()], p.Servers = len(p.Servers), append(p.Servers, s)
		return
	}
	by.Differs("a pool has each address once, so the lines for this one are merged")
	switch have := &p.Servers[i]; {
	case s.weight() == 0:
	case have.weight() == 0, have.Backup && !s.Backup:
		*have = s
	case have.CheckAddress != s.CheckAddress || have.CheckPort != s.CheckPort:
		by.Approximate("the address only has the check of the earlier line")
	case have.Backup == s.Backup:
		have.Weight = new(min(have.weight()+s.weight(), 65535))
		if have.MaxConnections == 0 || s.MaxConnections == 0 {
			have.MaxConnections = 0
		} else {
			have.MaxConnections += s.MaxConnections
		}
	}
}

// Check is a health check.
type Check struct {
	Type string `yaml:"type,short"`
	Port int    `yaml:"port"`
	ServerTLS
	Method       string        `yaml:"method"`
	URI          string        `yaml:"uri"`
	Host         string        `yaml:"host"`
	Headers      []string      `yaml:"headers"`
	Status       []string      `yaml:"status,one"`
	Body         string        `yaml:"body"`
	Steps        []Step        `yaml:"steps"`
	SelectsRole  bool          `yaml:"selects_role"`
	Interval     time.Duration `yaml:"interval"`
	FastInterval time.Duration `yaml:"fast_interval"`
	Timeout      time.Duration `yaml:"timeout"`
	Rise         int           `yaml:"rise"`
	Fall         int           `yaml:"fall"`
}

// Step is a message of a check, and the reply to it.
type Step struct {
	Send   string `yaml:"send"`
	Expect string `yaml:"expect"`
}

// AddPool adds a pool under an unused name, unless an equal one from the same section exists. It returns the name, or why a
// distributor would reject the pool.
func (s *Site) AddPool(p Pool) (string, error) {
	if p.Hash.By != "" && p.Hash.Factor == 0 {
		p.Hash.Factor = distconf.NoBalanceLimit
	}
	for _, have := range s.indexedPools().similar[p.origin()] {
		if reflect.DeepEqual(have.PoolSettings, p.PoolSettings) {
			return have.Name, nil
		}
	}
	p.Name = s.PoolName(p.Name)
	if err := checkPool(&p); err != nil {
		return "", err
	}
	s.Pools = append(s.Pools, &p)
	return p.Name, nil
}

// Pool returns the pool with a name, or nil.
func (s *Site) Pool(name string) *Pool { return s.indexedPools().names[name] }

// poolIndex finds the pools of a site.
type poolIndex struct {
	names   map[string]*Pool
	similar map[poolOrigin][]*Pool
	count   int // of the pools that it has
}

// poolOrigin is the section of a pool, and its first server.
type poolOrigin struct {
	from   *Section
	server string
}

func (p *Pool) origin() poolOrigin {
	if len(p.Servers) == 0 {
		return poolOrigin{from: p.From}
	}
	return poolOrigin{p.From, p.Servers[0].Address}
}

// indexedPools returns the index, after adding the pools that were appended since the last call.
func (s *Site) indexedPools() *poolIndex {
	x := &s.pools
	if x.names == nil {
		x.names, x.similar = map[string]*Pool{}, map[poolOrigin][]*Pool{}
	}
	for _, p := range s.Pools[x.count:] {
		x.names[p.Name], x.similar[p.origin()] = p, append(x.similar[p.origin()], p)
	}
	x.count = len(s.Pools)
	return x
}

// AddSlowStart translates the slow start of one server. All servers of a pool have the longest one.
func (p *Pool) AddSlowStart(d time.Duration, by *Statement) {
	if len(p.Servers) > 0 && d != p.SlowStart || d > time.Hour {
		by.Approximate("all servers of a pool have the same slow start, of at most 1h")
	}
	p.SlowStart = min(max(p.SlowStart, d), time.Hour)
}

// CanRetryOn reports whether retry_on accepts a status.
func CanRetryOn(status int) bool { return status >= 400 && status <= 599 }
