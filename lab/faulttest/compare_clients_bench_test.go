//go:build kernel && bench

package faulttest

import (
	"bufio"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/netip"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/drover-lb/drover/internal/testutil/nettest/apptest"
	"github.com/drover-lb/drover/internal/wakeup"
	"github.com/drover-lb/drover/lab/faulttest/regression"
)

const (
	// arrivalInterval is the time between two clients. Each sends a GET and a POST at once, on new connections.
	arrivalInterval = 500 * time.Millisecond
	// slowEvery is the number of arrivals for each slow GET to a distributor.
	slowEvery = 4
	// sessionInterval is the pause between the requests of a session, and before a client connects again.
	sessionInterval = time.Second

	// directPatience is how long a new connection waits for a real server. It includes one retransmission.
	directPatience = 2500 * time.Millisecond
	// proxiedPatience is longer than a distributor tries to connect.
	proxiedPatience = 20 * time.Second
	// strandedAfter is how long a connection must have waited at the end of the run to count as stranded.
	strandedAfter = 5 * time.Second
)

var errResponse = errors.New("wrong response")

// visitors are the clients of a workload. They arrive at fixed intervals, so that both releases get the same. There are also as many users
// as servers, each with a session and a download.
type visitors struct {
	c        *cluster
	workload *workload
	to       netip.AddrPort
	patience time.Duration
	requests atomic.Int64 // numbers them
	stop     context.CancelFunc
	running  sync.WaitGroup

	mu       sync.Mutex // guards the following fields, and those of users
	result   result
	arrivals []visit
	users    []*user
}

// user is a client that stays. With persistence, all new connections are those of users.
type user struct {
	address netip.Addr
	server  string // of the latest new connection
	split   bool   // its session has worked on another server than its new connections
}

// startVisitors connects the users, and then starts the arrivals.
func (s *trialSite) startVisitors(w *workload) *visitors {
	ctx, cancel := context.WithCancel(s.ctx)
	v := &visitors{c: s.cluster, workload: w, stop: cancel, result: result{}}
	v.to, v.patience = netip.AddrPortFrom(netip.MustParseAddr(vip), w.port), directPatience
	if s.distributes {
		v.to, v.patience = netip.AddrPortFrom(s.active.address, w.port), proxiedPatience
	}
	for _, m := range []regression.Measure{regression.FailedGets, regression.FailedPosts, regression.Broken, regression.ErrorDelay,
		regression.DownloadDelay, regression.WrongServer} {
		v.result[m] = 0
	}
	for i := range w.servers {
		v.users = append(v.users, &user{address: v.address(i)})
	}
	s.t.Cleanup(func() { cancel(); v.running.Wait() })
	v.running.Go(func() {
		v.startUsers(ctx, "/page", v.keepSession)
		v.startUsers(ctx, apptest.DownloadPath, v.keepDownload)
		v.arrive(ctx)
	})
	return v
}

// startUsers gives each user a connection that begins with a GET. Each server gets one of them if the site allows that, so that a
// fault meets the same connections in each run.
func (v *visitors) startUsers(ctx context.Context, path string, keep func(context.Context, *user, *clientConn, *http.Response)) {
	const tries = 10
	taken := map[string]bool{}
	for _, u := range v.users {
		conn, response := v.open(u, path)
		for try := 1; try < tries && conn != nil && taken[response.Header.Get(apptest.NameField)]; try++ {
			reset(conn.TCPConn)
			conn, response = v.open(u, path)
		}
		if conn == nil {
			v.count(regression.FailedGets)
		} else {
			taken[response.Header.Get(apptest.NameField)] = true
		}
		use := func(conn *clientConn, response *http.Response) {
			if conn == nil {
				return
			}
			defer reset(conn.TCPConn)
			_ = conn.SetDeadline(time.Time{}) // from now on, it waits for as long as its kernel does
			defer context.AfterFunc(ctx, func() { _ = conn.SetDeadline(time.Now()) })()
			keep(ctx, u, conn, response)
		}
		v.running.Go(func() {
			for use(conn, response); wakeup.Sleep(ctx, sessionInterval); {
				use(v.open(u, path))
			}
		})
	}
}

// open returns a connection with the response to its first request, or nil. Once a user has connected, only the arrivals count
// such failures.
func (v *visitors) open(u *user, path string) (*clientConn, *http.Response) {
	conn, err := v.dial(u)
	if err != nil {
		return nil, nil
	}
	response, err := v.send(conn, http.MethodGet, path)
	if err != nil {
		reset(conn.TCPConn)
		return nil, nil
	}
	return conn, response
}

func (v *visitors) address(n int) netip.Addr {
	return netip.AddrFrom4([4]byte{10, 77, byte(v.workload.index), byte(1 + n%250)})
}

func (v *visitors) arrive(ctx context.Context) {
	for n, next := 0, time.Now(); wakeup.Sleep(ctx, time.Until(next)); n, next = n+1, next.Add(arrivalInterval) {
		u := &user{address: v.address(n)}
		if v.workload.cell.site.persistent {
			u = v.users[n%len(v.users)]
		}
		v.running.Go(func() { v.requestOnce(u, http.MethodGet, "/page") })
		v.running.Go(func() { v.requestOnce(u, http.MethodPost, "/page") })
		if v.c.distributes && n%slowEvery == 0 {
			v.running.Go(func() { v.requestOnce(u, http.MethodGet, apptest.SlowPath) })
		}
	}
}

// clientConn is a connection of a client.
type clientConn struct {
	*net.TCPConn
	reader *bufio.Reader
}

// dial returns a connection that gives up its first request after the clients' patience.
func (v *visitors) dial(u *user) (*clientConn, error) {
	conn, err := connect(v.c.client(), u.address, 0, v.to)
	if err != nil {
		return nil, err
	}
	return &clientConn{conn, bufio.NewReaderSize(conn, 512)}, conn.SetDeadline(time.Now().Add(v.patience))
}

// send returns the response to a request, whose body has not been read. It is an error if that is not a 200 from the pool.
func (v *visitors) send(conn *clientConn, method, path string) (*http.Response, error) {
	body := "\r\n"
	if method == http.MethodPost {
		body = "Content-Length: 1\r\n\r\nx"
	}
	if _, err := fmt.Fprintf(conn, "%s %s?%d HTTP/1.1\r\nHost: app.test\r\n%s", method, path, v.requests.Add(1), body); err != nil {
		return nil, err
	}
	response, err := http.ReadResponse(conn.reader, nil)
	switch {
	case err != nil:
		return nil, err
	case response.StatusCode != http.StatusOK:
		return response, fmt.Errorf("%w: %s", errResponse, response.Status)
	case !v.workload.hasServer(response.Header.Get(apptest.NameField)):
		v.count(regression.WrongServer)
		return response, fmt.Errorf("%w: it is from %s", errResponse, response.Header.Get(apptest.NameField))
	}
	return response, nil
}

// fetch sends a request, reads its response, and returns the server. closed is set if the connection has ended with the response.
func (v *visitors) fetch(conn *clientConn, method, path string) (server string, closed bool, err error) {
	response, err := v.send(conn, method, path)
	if response == nil {
		return "", true, err
	}
	if _, err := io.Copy(io.Discard, response.Body); err != nil {
		return "", true, err
	}
	return response.Header.Get(apptest.NameField), response.Close, err
}

func (v *visitors) requestOnce(u *user, method, path string) {
	began, server := v.c.log.now(), ""
	conn, err := v.dial(u)
	if err == nil {
		defer conn.Close()
		server, _, err = v.fetch(conn, method, path)
	}
	if err != nil {
		v.fail(method, began, err)
	}
	v.mu.Lock()
	defer v.mu.Unlock()
	v.arrivals = append(v.arrivals, visit{began: began, served: err == nil})
	if err == nil {
		u.server = server
	}
}

// keepSession sends GETs on a connection until that ends.
func (v *visitors) keepSession(ctx context.Context, u *user, conn *clientConn, first *http.Response) {
	for closed := first.Close; !closed && wakeup.Sleep(ctx, sessionInterval); {
		v.mu.Lock()
		began, ofNewConnections := v.c.log.now(), u.server
		v.mu.Unlock()
		server, ended, err := v.fetch(conn, http.MethodGet, "/page")
		closed = ended
		switch {
		case errors.Is(err, errResponse):
			v.fail(http.MethodGet, began, err)
		case err != nil:
			v.lose(ctx, regression.ErrorDelay, began, err)
		default:
			v.mu.Lock()
			differedBefore := ofNewConnections != "" && ofNewConnections != server
			u.split = u.split || (differedBefore && u.server != server)
			v.mu.Unlock()
		}
	}
}

// keepDownload only receives, until the connection ends.
func (v *visitors) keepDownload(ctx context.Context, _ *user, _ *clientConn, response *http.Response) {
	for b := make([]byte, 64); ; {
		began := v.c.log.now()
		if _, err := response.Body.Read(b); err != nil {
			v.lose(ctx, regression.DownloadDelay, began, err)
			return
		}
	}
}

// fail records a request that has failed.
func (v *visitors) fail(method string, began time.Duration, err error) {
	v.c.log.logf("client", "%s: a %s of %.2f has failed: %v", v.workload.name, method, began.Seconds(), err)
	v.count(map[string]regression.Measure{http.MethodGet: regression.FailedGets, http.MethodPost: regression.FailedPosts}[method])
	v.noteDelay(regression.ErrorDelay, began)
}

// lose records a connection that has broken, or that the end of the run has interrupted.
func (v *visitors) lose(ctx context.Context, delay regression.Measure, waitingSince time.Duration, err error) {
	if ctx.Err() == nil {
		v.c.log.logf("client", "%s: a connection that has waited since %.2f is broken: %v", v.workload.name, waitingSince.Seconds(), err)
		v.count(regression.Broken)
	}
	if ctx.Err() == nil || v.c.log.now()-waitingSince > strandedAfter {
		v.noteDelay(delay, waitingSince)
	}
}

func (v *visitors) count(m regression.Measure) {
	v.mu.Lock()
	defer v.mu.Unlock()
	v.result[m]++
}

func (v *visitors) noteDelay(m regression.Measure, since time.Duration) {
	v.mu.Lock()
	defer v.mu.Unlock()
	v.result[m] = max(v.result[m], (v.c.log.now() - since).Seconds())
}

// checkServed returns an error unless clients were served so far, and none has failed.
func (v *visitors) checkServed() error {
	v.mu.Lock()
	defer v.mu.Unlock()
	failures := v.result[regression.FailedGets] + v.result[regression.FailedPosts] + v.result[regression.Broken]
	if len(v.arrivals) == 0 || failures > 0 {
		return fmt.Errorf("%d new clients have got the result %v", len(v.arrivals), v.result)
	}
	return nil
}

// wait returns the result once the clients have stopped, and their last requests have ended.
func (v *visitors) wait() result {
	v.running.Wait()
	v.result[regression.RepeatedGets] = v.workload.repetitions(http.MethodGet)
	v.result[regression.RepeatedPosts] = v.workload.repetitions(http.MethodPost)
	for _, u := range v.users {
		if u.split {
			v.result[regression.WrongServer]++
		}
	}
	return v.result
}

// outages returns the periods in which no new client was served. The clients must have stopped.
func (v *visitors) outages() (list []span) {
	slices.SortFunc(v.arrivals, func(a, b visit) int { return cmp.Compare(a.began, b.began) })
	for i, a := range v.arrivals {
		switch {
		case a.served:
		case i > 0 && !v.arrivals[i-1].served:
			list[len(list)-1].end = a.began
		default:
			list = append(list, span{a.began, a.began})
		}
	}
	return list
}
