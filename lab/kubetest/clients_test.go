//go:build soak

//test:soak-kubernetes

package kubetest

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"net"
	"slices"
	"strings"
	"sync"
	"time"
)

// tally counts results. It prints as RESULT=COUNT, sorted and separated by spaces.
type tally struct {
	mu     sync.Mutex // guards counts
	counts map[string]int
}

func (t *tally) add(result string) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.counts == nil {
		t.counts = make(map[string]int)
	}
	t.counts[result]++
}

func (t *tally) String() string {
	t.mu.Lock()
	defer t.mu.Unlock()
	var list []string
	for _, result := range slices.Sorted(maps.Keys(t.counts)) {
		list = append(list, fmt.Sprintf("%s=%d", result, t.counts[result]))
	}
	return strings.Join(list, " ")
}

// failure returns an error as a result, without the addresses that would make each one unique.
func failure(err error) string {
	for errors.Unwrap(err) != nil {
		err = errors.Unwrap(err)
	}
	return "failed(" + err.Error() + ")"
}

// connect connects from a host to port 80 of an address, and returns the greeting of the pod.
func connect(host, protocol, address string, timeout time.Duration) (net.Conn, string, error) {
	c, err := inHost(host, func() (net.Conn, error) { return net.DialTimeout(protocol, net.JoinHostPort(address, "80"), timeout) })
	if err != nil {
		return nil, "", err
	}
	_ = c.SetDeadline(time.Now().Add(timeout))
	if protocol == "udp" {
		_, _ = c.Write([]byte("?")) // the read fails too
	}
	greeting, err := bufio.NewReader(c).ReadString('\n')
	if err != nil {
		_ = c.Close()
		return nil, "", err
	}
	return c, strings.TrimSpace(greeting), nil
}

// count makes n requests, one after the other, and tallies the greetings. It stops at the first failure.
func count(host, protocol, address string, n int) string {
	var results tally
	for range n {
		c, greeting, err := connect(host, protocol, address, 2*time.Second)
		if err != nil {
			results.add(failure(err))
			break
		}
		defer c.Close() // at the end, so that each request has another port
		results.add(greeting)
	}
	return results.String()
}

// traffic is the activity of the client in the background.
type traffic struct {
	results tally
	running sync.WaitGroup
	cancel  context.CancelFunc
	ports   []int // local ports of streams
}

// stop ends the traffic, and returns its results.
func (t *traffic) stop() string {
	t.cancel()
	t.running.Wait()
	return t.results.String()
}

// noFailures matches the results of startLoad if all requests were served.
const noFailures = `^(late=\d+ )?ok=\d+$`

// startLoad connects 20 times a second. The results are ok, late (after a retransmission), and failures.
func (r *rig) startLoad(address string) *traffic {
	ctx, cancel := context.WithCancel(r.Context())
	t := &traffic{cancel: cancel}
	request := func() {
		start := time.Now()
		c, _, err := connect("client", "tcp", address, 20*time.Second)
		switch {
		case err != nil:
			t.results.add(failure(err))
			return
		case time.Since(start) < time.Second:
			t.results.add("ok")
		default:
			t.results.add("late")
		}
		_ = c.Close()
	}
	t.running.Go(func() {
		for tick := time.Tick(50 * time.Millisecond); ctx.Err() == nil; <-tick {
			t.running.Go(request)
		}
	})
	return t
}

// startStreams keeps n connections busy. The results are POD:alive, and POD:failed(REASON).
func (r *rig) startStreams(address string, n int) *traffic {
	ctx, cancel := context.WithCancel(r.Context())
	t := &traffic{cancel: cancel}
	for range n {
		c, greeting, err := connect("client", "tcp", address, 20*time.Second)
		r.must(err)
		pod, _, _ := strings.Cut(greeting, "<")
		t.ports = append(t.ports, c.LocalAddr().(*net.TCPAddr).Port)
		t.running.Go(func() {
			defer c.Close()
			t.results.add(pod + ":" + echoUntil(ctx, c))
		})
	}
	return t
}

// echoUntil exchanges bytes, the last one after ctx has ended.
func echoUntil(ctx context.Context, c net.Conn) string {
	for tick := time.Tick(200 * time.Millisecond); ; <-tick {
		last, b := ctx.Err() != nil, []byte(".")
		_ = c.SetDeadline(time.Now().Add(time.Minute))
		if _, err := c.Write(b); err != nil {
			return failure(err)
		}
		if _, err := io.ReadFull(c, b); err != nil {
			return failure(err)
		}
		if last {
			return "alive"
		}
	}
}
