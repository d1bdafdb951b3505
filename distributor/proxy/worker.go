package proxy

import (
	"log/slog"
	"net/netip"
	"runtime/metrics"
	"time"

	"github.com/drover-lb/drover/distributor/accesslog"
	"github.com/drover-lb/drover/distributor/balance"
	"github.com/drover-lb/drover/distributor/http1"
	"github.com/drover-lb/drover/distributor/http2"
	"github.com/drover-lb/drover/distributor/internal/message"
	"github.com/drover-lb/drover/distributor/loop"
	"github.com/drover-lb/drover/distributor/passwords"
	"github.com/drover-lb/drover/distributor/route"
	"github.com/drover-lb/drover/distributor/stats"
	"github.com/drover-lb/drover/internal/conf/distconf"
)

// worker is the state of one event loop. It needs no locks.
type worker struct {
	*loop.Loop
	log          *slog.Logger
	site         *site
	pickers      []*balance.Picker // by index of the pool
	servers      [][]*server       // by index of the pool and of the server
	known        map[endpoint]*server
	listeners    map[netip.AddrPort]*listener
	host         *resources
	checker      *passwords.Checker // shared by all event loops
	connections  *connectionCounts  // shared by all event loops
	hurries      bool               // idle HTTP/1 clients are closed, too: see drainConnections
	successor    Successor          // zero unless another process has replaced this one
	draining     bool
	retrying     *queue        // one of its waiters is about to try again after a shortage of resources
	loggedRarely time.Duration // see logRarely

	closedBySuccessor map[string]bool // see [Decisions]; nil: the own health checks decide

	agent       *agentLink             // shared by all event loops
	directFlows map[uint64]*directFlow // those that are offered or spliced, by ID

	memory        *memory           // shared by all event loops
	largeHeaders  *connectionCounts // likewise; see admitLargeHeader
	tunnels       *connectionCounts // likewise; see [Proxy.Tunnels]
	heap          [1]metrics.Sample
	nextHeapCheck time.Duration
	socketCheck   socketCheck
	ended         chan struct{} // closed when the loop has ended

	counts *stats.Loop
	seen   *stats.Site       // counters for the current site
	lines  *accesslog.Buffer // nil: no access log
	entry  []byte            // buffer for the beginning of a line

	date      []byte // see currentDate
	dateUntil time.Duration

	workspace
	http1Exchanges recycler[http1Exchange]
	http2Exchanges recycler[http2Downstream]
	compressor     compressor
	challenges     map[string]string // responses to http-01 challenges by path; nil: none
}

// workspace is reused for all messages of a worker, which processes one at a time. Nothing in it is valid after the current event.
type workspace struct {
	parsedRequest  http1.Request
	parsedResponse http1.Response
	parsedTrailers http1.TrailerSpace
	repaired       []byte // header of an invalid response after its repair
	event          http2.Event
	cookies        []byte   // joined Cookie field of an HTTP/2 request
	frames         [][]byte // unused buffers for HTTP/2 frames

	request  message.Request // from a client, while its steps run
	outgoing message.Request // to a pool
	repeated message.Request // to a pool, after it has waited or failed
	response message.Response
	reply    message.Response // of the distributor

	receivedTrailers, spooledTrailers message.Header

	query   route.Request
	target  []byte // rewritten target, or the location of a redirect
	added   []byte // lines of the fields that are added to a message
	packed  []byte
	scratch []byte // HTTP/1 header or framing
}

// listener is a listener of the current configuration, or of a previous one if a reload has removed it.
type listener struct {
	*loop.Listener
	site  *site
	index int
}

func (ln *listener) protocol() distconf.Protocol { return ln.site.file.Listeners[ln.index].Protocol }

// use applies a new configuration to new requests.
func (w *worker) use(s *site) {
	w.site = s
	if w.counts == nil {
		w.counts = new(stats.Loop)
		w.TurnEnded, w.Panicked = w.turnEnded, func() { w.counts.Panics.Add(1) }
		w.Copied, w.Spliced = w.counts.Copied.Add, w.counts.Spliced.Add
	}
	w.seen = w.counts.Use(s.file)
	w.pickers, w.servers = nil, nil
	known := map[endpoint]*server{}
	for i := range s.file.Pools {
		w.pickers = append(w.pickers, s.pools[i].Picker())
		var servers []*server
		for j := range s.file.Pools[i].Servers {
			a := poolRef{s, i}.endpoint(j)
			if known[a] == nil {
				if known[a] = w.known[a]; known[a] == nil {
					known[a] = &server{endpoint: a}
				}
			}
			servers = append(servers, known[a])
		}
		w.servers = append(w.servers, servers)
	}
	for a, old := range w.known {
		if known[a] == nil {
			old.retire()
		}
	}
	w.known = known
	w.eachSpliced((*directFlow).findServer)
}

func (w *worker) picker(s *site, pool int) *balance.Picker {
	if s == w.site {
		return w.pickers[pool]
	}
	return s.pools[pool].Picker() // a reload has removed the pool
}

func (w *worker) serverOf(s *site, pool, member int) *server {
	if s == w.site {
		return w.servers[pool][member]
	}
	e := poolRef{s, pool}.endpoint(member)
	if srv := w.known[e]; srv != nil {
		return srv
	}
	return &server{endpoint: e, retired: true}
}

// logRarely logs a warning that clients can cause, at most once per [logInterval].
func (w *worker) logRarely(text string, attributes ...any) {
	if w.loggedRarely == 0 || w.Now()-w.loggedRarely >= logInterval {
		w.loggedRarely = w.Now()
		w.log.Warn(text, attributes...)
	}
}
