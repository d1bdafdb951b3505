package gossip

import "time"

// Distribution is the response of a director to a distributor that requests its configuration.
//
// The content is text in the format of configuration files, as distributors of other versions read it, too.
type Distribution struct {
	Version string `json:"version"` // of the specification
	Content string `json:"content"` // a document that distconf.ParseShared reads; empty: there is nothing to serve
}

// Distributing is the state that a distributor announces in a replicated record.
type Distributing struct {
	// Version is the version of the specification that the distributor applies; empty: it only uses its own file.
	Version  string `json:"version,omitempty"`
	Error    string `json:"error,omitempty"`    // why a newer one is not in force
	Rejected string `json:"rejected,omitempty"` // that newer version
	Pools    int    `json:"pools"`
	Routes   int    `json:"routes"`
	// Busy has the number of active requests, by name, for each real server that gets no new ones. Servers without any are omitted.
	Busy map[string]int `json:"busy,omitempty"`
	// Sessions has, by name, until when such servers keep their sticky sessions.
	Sessions map[string]time.Time `json:"sessions,omitempty"`
	// Requests has the requests per second that the real servers answered in the last seconds, by pool. It has at most MaxRates entries.
	Requests map[string]float64 `json:"requests,omitempty"`
	Engine   string             `json:"engine,omitempty"` // event loop backend: epoll or io_uring
	// Out has the reasons why real servers of pools get no new requests from this distributor, by "POOL/SERVER": marked down by checks, ejected after failures, or disabled. It has at most MaxOut entries.
	Out map[string]string `json:"out,omitempty"`
	// Failures has the errors of the checks of the first MaxFailures real servers that are down in Out.
	Failures map[string]string `json:"failures,omitempty"`
	// Certificates has warnings about certificates that have expired, or will soon. It has at most MaxOut entries.
	Certificates []string `json:"certificates,omitempty"`
	// PoolStates has at most MaxRates entries. Pools without a serving server come first.
	PoolStates []PoolState `json:"pool_states,omitempty"`
}

// PoolState summarises a pool of one distributor.
type PoolState struct {
	Name       string `json:"name"`
	Servers    int    `json:"servers"`
	Serving    int    `json:"serving"`        // with a weight above 0, up and not ejected
	Down       int    `json:"down,omitempty"` // down or ejected, not merely drained
	MinServers int    `json:"min_servers,omitempty"`
	Unused     bool   `json:"unused,omitempty"` // nothing sends requests to it
	// Failing is set if at least half of the recent requests had the status 5xx.
	Failing bool `json:"failing,omitempty"`
	// P50 and P99 are quantiles of the duration of recent requests, with two significant digits; 0 without requests.
	P50 float64 `json:"p50_seconds,omitempty"`
	P99 float64 `json:"p99_seconds,omitempty"`
}

// MaxOut limits the real servers that a distributor announces as unavailable, and MaxRates the pools with request rates.
const MaxOut, MaxRates = 100, 100

// MaxFailures limits the entries of [Distributing].Failures, and MaxFailureBytes each of them.
const MaxFailures, MaxFailureBytes = 10, 200
