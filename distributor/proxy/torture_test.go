package proxy

import (
	"bytes"
	"compress/gzip"
	"context"
	"crypto/tls"
	"errors"
	"flag"
	"fmt"
	"io"
	"log"
	"math/rand/v2"
	"net"
	"net/http"
	"net/http/httptest"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/drover-lb/drover/internal/testutil/nettest"
	"github.com/drover-lb/drover/internal/testutil/polltest"
)

var (
	tortureSeeds    = flag.Int("torture-seeds", 1, "run TestTorture with `N` seeds")
	tortureRequests = flag.Int("torture-requests", 400, "send `N` requests per seed and engine in TestTorture")
)

// TestTorture sends requests with known content from clients of all protocols to servers of all protocols, through routes with all
// combinations of features, while the configuration is reloaded. Clients cancel, and servers abort or respond early. No message may be
// corrupt, misrouted, executed twice, or incomplete without an error, and the proxy must hold nothing at the end.
//
//test:soak-distributor -torture-seeds 20 -torture-requests 5000
func TestTorture(t *testing.T) {
	for seed := range uint64(*tortureSeeds) {
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) {
			engines(t, func(t *testing.T, engine string) { newTorture(t, seed).run(engine) })
		})
	}
}

var (
	tortureProtocols = [...]string{"http", "https", "h2c", "h2"}
	// tortureFeatures are keys of a route. Each subset has a route.
	tortureFeatures = [...]string{
		"compression: {min_size: 0}",
		"forward_auth: {pool: auth, uri: /, copy_headers: [X-User]}",
		"mirror: mirror",
		`rewrite: [{regexp: '^/[^/]+/(.*)$', to: /rewritten/$1}], max_body_size: 8MiB, response_headers: {set: {X-Path: "{path}"}}`,
	}
)

const tortureAuth = 1 << 1 // in a subset

// torturePlan is what happens to one request. Clients and servers derive it from the ID.
type torturePlan struct {
	id                int
	front, back       int // indexes in tortureProtocols
	features          int
	queued            bool // the pool has few connections, and a dead server
	request, response []byte
	sized             bool
	fault             string // "", "cancel", "abort", "early" or "denied"
	pause             time.Duration
}

type torture struct {
	t        *testing.T
	seed     uint64
	content  []byte
	executed []atomic.Int32 // by ID
}

func newTorture(t *testing.T, seed uint64) *torture {
	return &torture{t: t, seed: seed, content: words(1 << 20), executed: make([]atomic.Int32, *tortureRequests)}
}

func (x *torture) plan(id int) *torturePlan {
	r := rand.New(rand.NewPCG(x.seed, uint64(id)))
	body := func() []byte {
		n := r.IntN(1 << (r.IntN(19) + 1))
		return x.content[r.IntN(len(x.content)-n):][:n]
	}
	p := &torturePlan{id: id, front: r.IntN(4), back: r.IntN(4), features: r.IntN(1 << len(tortureFeatures)), queued: r.IntN(3) == 0}
	p.request, p.response, p.sized = body(), body(), r.IntN(2) == 0
	if faults := [...]string{"cancel", "abort", "early", "denied"}; r.IntN(5) == 0 {
		p.fault = faults[r.IntN(len(faults))]
	}
	if p.fault == "abort" && len(p.response) == 0 {
		// The response would be complete, and the next request on its connection would fail, because a POST is not repeated.
		p.response = x.content[:1]
	}
	if p.fault == "denied" {
		p.features |= tortureAuth
	}
	if r.IntN(4) == 0 {
		p.pause = time.Duration(r.IntN(3000)) * time.Microsecond
	}
	return p
}

func (x *torture) planOf(r *http.Request) *torturePlan {
	id, _ := strconv.Atoi(r.Header.Get("X-Id"))
	return x.plan(id)
}

func tortureRoute(back, features int, queued bool) string {
	return fmt.Sprintf("/%d-%d-%v", back, features, queued)
}

// serve is the handler of the servers with a protocol.
func (x *torture) serve(back int, w http.ResponseWriter, r *http.Request) {
	p := x.planOf(r)
	user := ""
	if p.features&tortureAuth != 0 {
		user = fmt.Sprint("user", p.id)
	}
	if n := x.executed[p.id].Add(1); n > 1 || back != p.back || p.fault == "denied" || r.Header.Get("X-User") != user {
		x.t.Errorf("request %d: execution %d by %s for %q", p.id, n, tortureProtocols[back], r.Header["X-User"])
	}
	if p.fault != "early" {
		got, err := io.ReadAll(r.Body)
		if !bytes.HasPrefix(p.request, got) || err == nil && len(got) < len(p.request) {
			x.t.Errorf("request %d: the server got a wrong body of %d bytes, and %v", p.id, len(got), err)
		}
	}
	w.Header().Set("X-Id", strconv.Itoa(p.id))
	w.Header().Set("Content-Type", "text/plain")
	if p.sized {
		w.Header().Set("Content-Length", strconv.Itoa(len(p.response)))
	} else {
		w.Header().Set("Trailer", "X-End")
	}
	half := len(p.response) / 2
	_, _ = w.Write(p.response[:half])
	if p.fault == "abort" || p.pause > 0 {
		w.(http.Flusher).Flush()
		time.Sleep(p.pause)
	}
	if p.fault == "abort" {
		panic(http.ErrAbortHandler)
	}
	_, _ = w.Write(p.response[half:])
	w.Header().Set("X-End", strconv.Itoa(p.id))
}

func (x *torture) startServer(back int) *httptest.Server {
	s := httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) { x.serve(back, w, r) }))
	s.Config.ErrorLog, s.Config.Protocols, s.EnableHTTP2 = log.New(io.Discard, "", 0), protocolsOf(back), back == 3
	if back%2 == 1 {
		s.StartTLS()
	} else {
		s.Start()
	}
	x.t.Cleanup(s.Close)
	return s
}

func protocolsOf(index int) *http.Protocols {
	p := new(http.Protocols)
	p.SetHTTP1(index < 2)
	p.SetUnencryptedHTTP2(index == 2)
	p.SetHTTP2(index == 3)
	return p
}

// configuration returns a function for the file of a generation. Generations differ in the order of routes and pools.
func (x *torture) configuration(engine, securePort string) func(generation uint64) string {
	t := x.t
	auth := backend(t, func(w http.ResponseWriter, r *http.Request) {
		p := x.planOf(r)
		time.Sleep(p.pause)
		w.Header().Set("X-User", fmt.Sprint("user", p.id))
		if p.fault == "denied" {
			w.WriteHeader(http.StatusForbidden)
		}
	})
	mirror := h2cBackend(t, func(_ http.ResponseWriter, r *http.Request) {
		p := x.planOf(r)
		if got, err := io.ReadAll(r.Body); !bytes.HasPrefix(p.request, got) || err == nil && len(got) < len(p.request) {
			t.Errorf("request %d: the mirror got a wrong body of %d bytes, and %v", p.id, len(got), err)
		}
	})
	pools, routes := []string{localPool("auth", auth, ""), localPool("mirror", mirror, ", protocol: h2c")}, []string(nil)
	for back, protocol := range tortureProtocols {
		keys := ", protocol: " + protocol + [...]string{"", ", tls: {verify: false}"}[back%2]
		port := nettest.Port(x.startServer(back).Listener)
		pools = append(pools, localPool(protocol+"-false", port, keys), fmt.Sprintf(
			"{name: %s-true, max_connections: 2, max_fails: 0, queue_timeout: 1m, real_servers: ['127.0.0.1:%s', '127.0.0.1:1']%s}",
			protocol, port, keys))
		for subset := range 2 << len(tortureFeatures) {
			features, queued := subset/2, subset%2 == 1
			route := fmt.Sprintf("path: %s, pool: %s-%v", tortureRoute(back, features, queued), protocol, queued)
			for i, key := range tortureFeatures {
				if features&(1<<i) != 0 {
					route += ", " + key
				}
			}
			routes = append(routes, "{"+route+"}")
		}
	}
	cert, key := certificateFiles(t)
	return func(generation uint64) string {
		r := rand.New(rand.NewPCG(x.seed, generation))
		for _, list := range [][]string{pools, routes} {
			r.Shuffle(len(list), func(i, j int) { list[i], list[j] = list[j], list[i] })
		}
		return fmt.Sprintf(`{distributor: {threads: 2, engine: %s, socket: ''}, timeouts: {drain: 1s},
			listeners: [{address: 127.0.0.1, port: PORT}, {address: 127.0.0.1, port: %s, protocol: https, certificates: [{cert: %s, key: %s}]}],
			pools: [%s], routes: [%s]}`, engine, securePort, cert, key, strings.Join(pools, ",\n"), strings.Join(routes, ",\n"))
	}
}

func (x *torture) run(engine string) {
	t, securePort := x.t, free(x.t)
	file := x.configuration(engine, securePort)
	p, at := serve(t, file(0))
	_, port, _ := net.SplitHostPort(at)
	var clients [len(tortureProtocols)]*http.Client
	for i := range clients {
		tr := &http.Transport{Protocols: protocolsOf(i), TLSClientConfig: &tls.Config{InsecureSkipVerify: true}, MaxIdleConnsPerHost: 16}
		clients[i] = &http.Client{Transport: tr, Timeout: time.Minute}
	}
	ids := make(chan int)
	var senders sync.WaitGroup
	for range 24 {
		senders.Go(func() {
			for id := range ids {
				plan := x.plan(id)
				origin := [...]string{"http://" + at, "https://127.0.0.1:" + securePort}[plan.front%2]
				if err := plan.perform(clients[plan.front], origin); err != nil {
					t.Errorf("request %d from %s to %s, fault %q: %v", id, tortureProtocols[plan.front],
						tortureRoute(plan.back, plan.features, plan.queued), plan.fault, err)
				}
			}
		})
	}
	for id := 0; id < len(x.executed) && !t.Failed(); id++ {
		ids <- id
		if id%150 == 100 {
			if err := p.Reload(parse(t, strings.ReplaceAll(file(uint64(id)), "PORT", port))); err != nil {
				t.Error(err)
			}
		}
	}
	close(ids)
	senders.Wait()
	polltest.Until(t, "the proxy holds nothing", func() bool {
		for _, c := range clients {
			c.CloseIdleConnections()
		}
		return holdsNothing(p)
	})
}

func holdsNothing(p *Proxy) bool {
	for _, pool := range p.Pools() {
		for _, s := range pool.Servers {
			if s.Active != 0 || pool.Waiting != 0 {
				return false
			}
		}
	}
	u := p.Stats().Usage()
	return u.Buffered == 0 && u.ClientConnections == 0 && u.Panics == 0 && p.workers[0].host.mirrors.requests.Load() == 0
}

// perform sends the request, and returns an error if the outcome contradicts the plan.
func (p *torturePlan) perform(c *http.Client, origin string) error {
	ctx, cancel := context.WithCancel(context.Background())
	defer cancel()
	if p.fault == "cancel" {
		defer time.AfterFunc(3*p.pause+time.Millisecond, cancel).Stop()
	}
	url := fmt.Sprintf("%s%s/%d", origin, tortureRoute(p.back, p.features, p.queued), p.id)
	r, _ := http.NewRequestWithContext(ctx, "POST", url, io.MultiReader(bytes.NewReader(p.request)))
	if p.sized && len(p.request) > 0 {
		r.ContentLength = int64(len(p.request))
	}
	r.Header = http.Header{"X-Id": {strconv.Itoa(p.id)}, "X-User": {"forged"}, "Accept-Encoding": {"gzip"}}
	res, err := c.Do(r)
	if err != nil {
		return p.unlessPlanned(err)
	}
	defer res.Body.Close()
	time.Sleep(p.pause)
	switch {
	case p.fault == "denied" && res.StatusCode == http.StatusForbidden:
		return nil
	case res.StatusCode == http.StatusBadGateway:
		return p.unlessPlanned(errors.New(res.Status))
	case res.StatusCode != http.StatusOK || res.Header.Get("X-Id") != strconv.Itoa(p.id):
		return fmt.Errorf("got %s for request %q", res.Status, res.Header.Get("X-Id"))
	}
	return p.checkBody(res)
}

func (p *torturePlan) checkBody(res *http.Response) error {
	got, err := io.ReadAll(res.Body)
	if res.Header.Get("Content-Encoding") == "gzip" {
		if err != nil {
			return p.unlessPlanned(err)
		}
		z, failed := gzip.NewReader(bytes.NewReader(got))
		if failed == nil {
			got, failed = io.ReadAll(z)
		}
		if failed != nil {
			return failed
		}
	}
	switch {
	case !bytes.HasPrefix(p.response, got):
		return errors.New("the body is corrupt")
	case err != nil:
		return p.unlessPlanned(err)
	case len(got) < len(p.response):
		return fmt.Errorf("%d of %d bytes look complete", len(got), len(p.response))
	case !p.sized && res.Trailer.Get("X-End") != strconv.Itoa(p.id):
		return fmt.Errorf("got the trailers %v", res.Trailer)
	}
	return nil
}

// unlessPlanned returns err, unless the plan explains it. A client that is still sending can miss an early response.
func (p *torturePlan) unlessPlanned(err error) error {
	var timeout net.Error
	if p.fault == "" || errors.As(err, &timeout) && timeout.Timeout() {
		return err
	}
	return nil
}
