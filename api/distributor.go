package api

import (
	"net/netip"
	"time"

	"github.com/drover-lb/drover/internal/admin"
	"github.com/drover-lb/drover/internal/problem"
)

// Distributor is the response of a distributor to GET /v1/status.
type Distributor struct {
	Version   string                `json:"version"`
	PID       int                   `json:"pid"`
	Started   time.Time             `json:"started"`
	Engine    string                `json:"engine"` // of the event loops: epoll or io_uring
	Routes    []RouteTraffic        `json:"routes"` // in the order of the file
	Pools     []admin.BalanceStatus `json:"pools"`
	Listeners []Listener            `json:"listeners"`
	// Refused counts the requests that the distributor answered itself without a matching route action, by reason.
	Refused      map[string]uint64 `json:"refused"`
	Certificates []Certificate     `json:"certificates,omitempty"` // of https listeners
	// Warnings are about rejected configurations, and certificates that expire soon or could not be obtained.
	Warnings []string `json:"warnings,omitempty"`
	Notices  []string `json:"notices,omitempty"` // problems that do not affect the verdict
	// Failing has the routes and real servers whose requests fail.
	Failing []problem.Problem `json:"failing,omitempty"`
	// Problems has certificates, checks that cannot run, and faults of the process. Warnings repeats their texts.
	Problems []problem.Problem `json:"problems,omitempty"`
	// UnusedPools has the pools to which nothing sends requests.
	UnusedPools []string `json:"unused_pools,omitempty"`
	// Replaced are the IDs of earlier processes that still have connections after an upgrade.
	Replaced []int `json:"replaced,omitempty"`
	// DirectReturn has the pools with return: direct.
	DirectReturn []DirectReturn `json:"direct_return,omitempty"`
}

// DirectReturn counts the connections of a pool with return: direct.
type DirectReturn struct {
	Pool    string            `json:"pool"`
	Open    int64             `json:"open"`    // connections whose replies bypass the distributor
	Direct  uint64            `json:"direct"`  // spliced since the process has started
	Relayed map[string]uint64 `json:"relayed"` // relayed instead since then, by reason

	RepliesLost bool `json:"replies_lost,omitempty"` // that was a reason within the last minute
}

// Certificate is a certificate of an https listener.
type Certificate struct {
	Listener string    `json:"listener"`
	Names    []string  `json:"names"`
	Source   string    `json:"source"` // file
	Expires  time.Time `json:"expires"`
}

// RouteTraffic has the request statistics of a route.
type RouteTraffic struct {
	Name     string            `json:"name"`
	Requests uint64            `json:"requests"`
	Codes    map[string]uint64 `json:"codes,omitempty"` // by the class of their status
	P50      float64           `json:"p50_seconds"`     // median duration
	P99      float64           `json:"p99_seconds"`
	Pool     string            `json:"pool,omitempty"`
}

// Listener is an address where clients connect to a distributor.
type Listener struct {
	Name        string           `json:"name"`
	Connections uint64           `json:"connections"` // accepted so far
	Protocol    string           `json:"protocol,omitempty"`
	Addresses   []netip.AddrPort `json:"addresses,omitempty"`
}

// Upgraded is the response to POST /v1/upgrade: the process that has replaced the distributor.
type Upgraded struct {
	PID     int    `json:"pid"`
	Version string `json:"version"`
}

// PoolDrain is a drain on a standalone distributor. GET /v1/drains lists them.
type PoolDrain struct {
	Pool   string    `json:"pool"`
	Server string    `json:"server"` // its name
	Who    string    `json:"who"`
	Since  time.Time `json:"since"`
	Until  time.Time `json:"until,omitzero"` // the deadline
}

// DrainRequest is the body of POST /v1/drains.
type DrainRequest struct {
	Pool        string  `json:"pool,omitempty" doc:"Only in this pool. Default: in all pools that have the server."`
	Server      string  `json:"server" doc:"The name of the real server, its address, or its address and port." required:"true"`
	End         bool    `json:"end,omitempty" doc:"End the drain instead of starting it."`
	Deadline    float64 `json:"deadline_seconds,omitempty" doc:"The time after which the drain expires. Default: none."`
	DryRun      bool    `json:"dry_run,omitempty" doc:"Only return the effects."`
	AllowOutage bool    `json:"allow_outage,omitempty" doc:"Override min_servers."`
	Who         string  `json:"who,omitempty" doc:"Ignored over HTTPS, where the authenticated user is recorded."`
}

// DrainResult is the response to a [DrainRequest].
type DrainResult struct {
	Modified bool     `json:"changed"`
	DryRun   bool     `json:"dry_run,omitempty"`
	Servers  []string `json:"servers"` // as POOL/SERVER
	Effects  []string `json:"effects"` // one sentence for each of them
	Warnings []string `json:"warnings,omitempty"`
}

// Certificates is the response of a distributor to GET /v1/certificates.
type Certificates struct {
	Served []Certificate `json:"served"`
	Orders []admin.Order `json:"acme"`
}

// RetryOrders is the body of POST /v1/certificates/retry.
type RetryOrders struct {
	Name  string `json:"name,omitempty" doc:"The name in the certificate. Default: all whose last order has failed."`
	Force bool   `json:"force,omitempty" doc:"Order even if the ACME server has asked to wait. With a name, also replace a valid certificate."`
}

// ReplacedAccounts is the response to POST /v1/certificates/account.
type ReplacedAccounts struct {
	Directories []string `json:"directories" doc:"The ACME servers at which the distributor has a new account."`
}

// Retried is the response to [RetryOrders].
type Retried struct {
	Names   []string `json:"names"`
	Waiting []string `json:"waiting,omitempty"` // why others were not ordered
}
