//go:build kernel && bench

package faulttest

import (
	"fmt"
	"net"
	"net/http"
	"slices"
	"sync"
	"time"

	"github.com/drover-lb/drover/internal/testutil/nettest/apptest"
)

// workers is more than the clients of a server can occupy.
const workers = 200

// workload is the service or the pool of a cell.
type workload struct {
	cell    *cell
	index   int
	name    string
	port    uint16 // of the service and of its servers
	servers []*server
	began   time.Duration   // of the event, on the timeline
	losses  []time.Duration // when the steps began that must page
	repairs []func()        // of the faults that remain

	mu         sync.Mutex // guards executions
	executions map[request]int
}

// request identifies a request of a workload.
type request struct{ method, query string }

// server is a real server of a workload. It belongs to the goroutine of the test.
type server struct {
	name   string
	host   *host
	port   uint16
	byName bool // the files have its name instead of the host's address
	app    *apptest.Server

	removed     bool // from the distributor's file
	hostRunning bool // the host has started its applications
	suspensions int  // the faults that keep it stopped
	listening   bool
}

// ownHosts returns the indices of the servers whose hosts fail, and must therefore not be shared.
func (c *cell) ownHosts() (indices []int) {
	for _, st := range c.steps {
		if st.scope == hostScope && !c.needsWholeSite() {
			indices = append(indices, st.victims...)
		}
	}
	return indices
}

func extraHosts(cells []*cell) (n int) {
	for _, x := range cells {
		n += len(x.ownHosts())
	}
	return n
}

func (s *trialSite) newWorkload(index int, x *cell) *workload {
	w := &workload{cell: x, index: index, name: fmt.Sprint("service", index), port: crowdPort + uint16(index), executions: map[request]int{}}
	if index > 0 {
		w.port += 10_000 // the ports that follow are the echo services of each host
	}
	for i, h := range s.backends[:x.servers] {
		if slices.Contains(x.ownHosts(), i) {
			h = s.takeSpare(false)
			s.machines, s.backends = append(s.machines, h), append(s.backends, h)
		}
		name := fmt.Sprintf("%s-%d", w.name, i+1)
		app := apptest.New(apptest.Config{Name: name, Work: 20 * time.Millisecond, Workers: workers, Closes: x.site.closes,
			Executed: w.countExecution})
		w.servers = append(w.servers, &server{name: name, host: h, port: w.port, byName: x.has(nameScope), app: app})
	}
	return w
}

func (w *workload) countExecution(r *http.Request) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.executions[request{r.Method, r.URL.RawQuery}]++
}

// repetitions returns how often servers have executed a request that one of them had already begun.
func (w *workload) repetitions(method string) (n float64) {
	w.mu.Lock()
	defer w.mu.Unlock()
	for r, count := range w.executions {
		if r.method == method {
			n += float64(count - 1)
		}
	}
	return n
}

func (w *workload) hasServer(name string) bool {
	return slices.ContainsFunc(w.servers, func(v *server) bool { return v.name == name })
}

// listed returns the servers that belong in a distributor's file.
func (w *workload) listed() []*server {
	return slices.DeleteFunc(slices.Clone(w.servers), func(v *server) bool { return v.removed })
}

// address returns the server as a distributor's file lists it.
func (v *server) address() string {
	if v.byName {
		return fmt.Sprint(v.name, ":", v.port)
	}
	return fmt.Sprint(v.host.address, ":", v.port)
}

func (v *server) listen() (l net.Listener) {
	config := net.ListenConfig{KeepAlive: -1}
	config.SetMultipathTCP(false)
	v.host.c.must(v.host.machine.Do(func() (err error) {
		l, err = config.Listen(v.host.c.ctx, "tcp4", fmt.Sprint(":", v.port))
		return err
	}))
	return l
}

// suspend stops the application until resume is called.
func (v *server) suspend() (resume func()) {
	v.suspensions++
	v.reconcile()
	return func() {
		v.suspensions--
		v.reconcile()
	}
}

func (v *server) setHostRunning(running bool) {
	v.hostRunning = running
	v.reconcile()
}

func (v *server) reconcile() {
	want := v.hostRunning && v.suspensions == 0
	switch {
	case want == v.listening:
	case want:
		v.app.Start(v.listen())
	default:
		v.app.Stop()
	}
	v.listening = want
}

// hostServers are the servers on one host.
type hostServers []*server

func (list hostServers) Close() error {
	for _, v := range list {
		v.setHostRunning(false)
	}
	return nil
}
