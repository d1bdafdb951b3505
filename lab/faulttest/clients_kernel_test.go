//go:build kernel

package faulttest

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"net/http"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/drover-lb/drover/api"
	"github.com/drover-lb/drover/api/spec"
	"github.com/drover-lb/drover/internal/admin"
	"github.com/drover-lb/drover/internal/cmdline"
)

// groupKey is the key of a state for the group of the last VIP.
const groupKey = "group"

// parseState returns an empty state for an empty or invalid specification, which no legal history contains.
func parseState(content string) state {
	out := state{}
	f, err := spec.ParseSpec("specification", []byte(content))
	if err != nil {
		return out
	}
	for _, v := range f.Spec.VIPs {
		out[groupKey] = v.Group
	}
	for _, s := range f.Spec.Services {
		for _, server := range s.RealServers {
			if s.Port == ledgerPort { // drains add real servers to the other services
				out[server.Addr.String()] = fmt.Sprint(server.Weight)
			}
		}
	}
	return out
}

// clients read and change the specification through random directors, with the command line and with the API.
type clients struct {
	c       *cluster
	serial  atomic.Int64 // makes the value of each change unique
	round   atomic.Int64
	running sync.WaitGroup
	source  sourceWriter

	mu      sync.Mutex // guards history
	history []*operation
}

// start starts the clients. stop waits for their current operations.
func (cl *clients) start(rng *rand.Rand) (stop func()) {
	ctx, cancel := context.WithCancel(cl.c.ctx)
	for range 4 {
		rng := rand.New(rand.NewPCG(rng.Uint64(), 0))
		cl.running.Go(func() {
			for began := time.Now(); ; {
				select {
				case <-ctx.Done():
					return
				case <-time.After(time.Duration(rng.IntN(600))*time.Millisecond + slowdown(began)):
					cl.step(rng)
				}
			}
		})
	}
	own := rand.New(rand.NewPCG(rng.Uint64(), 0))
	cl.running.Go(func() { cl.source.run(ctx, own) })
	return func() {
		cancel()
		cl.running.Wait()
	}
}

// slowdown is added to the pauses of a writer. With a large table, a round can take minutes. Hundreds of changes would saturate the CPU
// that all hosts share, and each takeover that follows would restart the transfer that the round waits for.
func slowdown(began time.Time) time.Duration {
	if *tableSize == 0 {
		return 0
	}
	return max(time.Since(began)-5*time.Second, 0) / 2
}

// newServer returns an operation that adds a real server to the ledger.
func (cl *clients) newServer() *operation {
	n := cl.serial.Add(1)
	return &operation{key: fmt.Sprintf("10.0.%d.%d", 2+n/250, 1+n%250), value: "1"}
}

func (cl *clients) step(rng *rand.Rand) {
	h, o := pick(rng, *cl.c.targets.Load()), cl.newServer()
	switch kind := rng.IntN(8); kind {
	case 0:
		cl.command(h, o, "", "server", "add", "ledger", o.key)
	case 1:
		o.key, o.value = fmt.Sprint("10.0.1.", 1+rng.IntN(2)), fmt.Sprint(cl.serial.Add(1)+1)
		cl.command(h, o, "", "server", "edit", "-w", o.value, "ledger", o.key)
	case 2, 3, 4:
		cl.swap(h, o, kind == 2)
	default:
		_, _ = cl.read(cl.c.ctx, h)
	}
}

// swap appends a real server to the director's copy, and applies the result on condition that this copy is in force.
func (cl *clients) swap(h *host, o *operation, byCommand bool) {
	doc, err := document(cl.c.ctx, h)
	if err != nil {
		return
	}
	content := fmt.Sprintf("%s\n      - %s\n", strings.TrimRight(doc.Content, "\n"), o.key)
	if cl.c.moving.Load() {
		content = strings.NewReplacer("blue", "green", "green", "blue").Replace(content)
	}
	o.before, o.after = parseState(doc.Content), parseState(content)
	if byCommand {
		cl.command(h, o, content, "apply", "--if-version", doc.Version, "-f", "-")
		return
	}
	_ = cl.put(cl.c.ctx, h, o, admin.Change{Content: content, IfVersion: doc.Version})
}

// read returns the specification in force. A director's copy may be stale or unacknowledged, so read confirms it with a conditional change
// that changes nothing.
func (cl *clients) read(ctx context.Context, h *host) (*api.Document, error) {
	doc, err := document(ctx, h)
	if err != nil {
		return nil, err
	}
	s := parseState(doc.Content)
	return doc, cl.put(ctx, h, &operation{before: s, after: s}, admin.Change{Content: doc.Content, IfVersion: doc.Version})
}

func document(ctx context.Context, h *host) (*api.Document, error) {
	ctx, cancel := context.WithTimeout(ctx, cmdline.ClusterTimeout)
	defer cancel()
	doc, err := api.GetSpecification.Call(ctx, h.api)
	if err == nil && doc.Version == "" {
		err = fmt.Errorf("%s has no specification", h.name)
	}
	return doc, err
}

func (cl *clients) command(h *host, o *operation, stdin string, args ...string) {
	o.begin, o.via = cl.c.log.now(), h.name
	status, stdout, text := h.droverOutput(stdin, append(args, "-o", "json")...)
	o.text = text
	switch status {
	case 0:
		var response admin.Changed
		if err := json.Unmarshal(stdout, &response); err != nil {
			cl.c.t.Errorf("failed to read the output: %v: %s", err, text)
		}
		o.stored = response.Stored
		cl.record(o, inForce)
	case 5:
		cl.record(o, unknown)
	default:
		cl.record(o, notMade)
	}
}

func (cl *clients) put(ctx context.Context, h *host, o *operation, change admin.Change) error {
	ctx, cancel := context.WithTimeout(ctx, cmdline.ClusterTimeout)
	defer cancel()
	var response admin.Changed
	o.begin, o.via = cl.c.log.now(), h.name
	err := h.api.Do(ctx, http.MethodPut, "/v1/spec", change, &response)
	o.stored = response.Stored
	o.text = fmt.Sprintf("%s: %s version %s: ", h.name, cmp.Or(o.action, "read"), change.IfVersion)
	if o.key != "" {
		o.text = fmt.Sprintf("%s: add %s to version %s, VIP in %s: ", h.name, o.key, change.IfVersion, o.after[groupKey])
	}
	if err != nil {
		o.text += err.Error()
	} else {
		o.text += fmt.Sprint("version ", response.Version, " is on ", response.Stored)
	}
	cl.record(o, outcomeOf(err))
	return err
}

// outcomeOf returns the outcome that the API has reported.
func outcomeOf(err error) outcome {
	var rejected *admin.Error
	var transport *net.OpError
	switch {
	case err == nil:
		return inForce
	case errors.As(err, &rejected) && rejected.Outcome != admin.Unknown, errors.As(err, &transport) && transport.Op == "dial":
		return notMade
	}
	return unknown
}

func (cl *clients) record(o *operation, result outcome) {
	o.end, o.outcome, o.round = cl.c.log.now(), result, cl.round.Load()
	cl.c.log.logf("client", "%s", o)
	cl.mu.Lock()
	defer cl.mu.Unlock()
	cl.history = append(cl.history, o)
}

func (cl *clients) operations() []*operation {
	cl.mu.Lock()
	defer cl.mu.Unlock()
	return slices.Clone(cl.history)
}
