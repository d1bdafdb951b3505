//go:build soak

package kubetest

import (
	"encoding/json"
	"flag"
	"fmt"
	"maps"
	"math/rand/v2"
	"net/http"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"
)

var (
	kills = flag.Int("kills", 100, "number of kills in TestKills")
	seed  = flag.Uint64("seed", 1, "seed of TestKills")
)

// ledger follows every version of every Service, and records violations of the two rules for addresses.
type ledger struct {
	mu         sync.Mutex        // guards everything below
	addresses  map[string]string // by Service
	assigned   int
	violations []string
}

func (l *ledger) observe(deleted bool, s *serviceObject) {
	l.mu.Lock()
	defer l.mu.Unlock()
	name, now := s.Metadata.Name, s.addresses()
	before := l.addresses[name]
	switch {
	case deleted:
		delete(l.addresses, name)
		return
	case now == before:
		return
	case before != "":
		l.violations = append(l.violations, fmt.Sprintf("%s has changed from %q to %q", name, before, now))
	case slices.Contains(slices.Collect(maps.Values(l.addresses)), now):
		l.violations = append(l.violations, fmt.Sprintf("%s got %s, which is taken: %v", name, now, l.addresses))
	}
	l.addresses[name] = now
	l.assigned++
}

func (l *ledger) String() string {
	l.mu.Lock()
	defer l.mu.Unlock()
	return fmt.Sprintf("violations=%v assigned=%d %v", l.violations, l.assigned, l.addresses)
}

// startLedger watches the Services until the test ends.
func (r *rig) startLedger() *ledger {
	q, err := http.NewRequestWithContext(r.Context(), "GET", apiServer+servicesPath+"?watch=1&resourceVersion=0&timeoutSeconds=7200", nil)
	r.must(err)
	q.Header.Set("Authorization", "Bearer "+r.api.token)
	response, err := r.api.client.Transport.RoundTrip(q)
	r.must(err)
	l := &ledger{addresses: make(map[string]string)}
	go func() {
		defer response.Body.Close()
		for events := json.NewDecoder(response.Body); ; {
			var e struct {
				Type   string
				Object serviceObject
			}
			if events.Decode(&e) != nil {
				return // the test notices that the ledger is out of date
			}
			l.observe(e.Type == "DELETED", &e.Object)
		}
	}()
	return l
}

// activeDirector returns the director whose controller is active.
func (r *rig) activeDirector() string {
	return r.await("active director", "^d[12]$", func() (out string) {
		for director, name := range controllers {
			log := r.read(name + ".log")
			if strings.LastIndex(log, `msg="active`) > strings.LastIndex(log, `msg="standing by`) {
				out += director
			}
		}
		return out
	})
}

// The controller or the active director is killed while an address of a full range passes from a deleted Service to a pending one.
func TestKills(t *testing.T) {
	const size, pending = 8, 2
	withRig(t, func(r *rig) {
		random, l := rand.New(rand.NewPCG(*seed, 0)), r.startLedger()
		r.startPod("a", "n1")
		r.installControllers("sources: [{name: k8s, addresses: [10.0.0.128/29]}]\nvips: []\nservices: []", "default: true\n")
		created := 0
		create := func() {
			created++
			r.request("POST", servicesPath, fmt.Sprintf(`{"metadata": {"name": "s%d"},
				"spec": {"type": "LoadBalancer", "ports": [{"name": "t", "port": 80}]}}`, created))
		}
		awaitFull := func() map[string]string {
			r.await("Services with an address", fmt.Sprintf("^%d$", size), func() string { return fmt.Sprint(len(r.statuses())) })
			return r.statuses()
		}
		for range size + pending {
			create()
		}
		awaitFull()
		create()
		r.awaitDescription("service", fmt.Sprint("s", created), "no IPv4 address is free in")
		var moments tally
		for range *kills {
			names, director := slices.Sorted(maps.Keys(awaitFull())), r.activeDirector()
			r.request("DELETE", servicesPath+"/"+names[random.IntN(size)], "")
			create()
			time.Sleep(time.Duration(random.Int64N(int64(1800 * time.Millisecond)))) // a pass starts within a second
			victim := []string{director, controllers[director]}[random.IntN(2)]
			r.killDaemon(victim)
			moments.add(fmt.Sprintf("%s,%d-statuses", victim, len(r.statuses())))
			if victim != director {
				r.startController(director)
				continue
			}
			if random.IntN(2) == 0 { // a failover instead of a quick restart
				successor := map[string]string{"d1": "d2", "d2": "d1"}[director]
				r.await("addresses of the successor", "/32", func() string { return r.guest("ip -4 -n " + successor + " address") })
			}
			r.guest(r.directorScript(director))
			r.await("restarted director", "^(OK|WARNING|CRITICAL)", func() string { return r.drover(director, "status", "--check") })
		}
		statuses := awaitFull()
		r.await("ledger", "true", func() string { return fmt.Sprint(strings.HasSuffix(l.String(), fmt.Sprint(statuses))) })
		r.expect("ledger", fmt.Sprintf(`^violations=\[\] assigned=%d `, size+*kills), l.String())
		r.Log("kills:", moments.String())
		for name, address := range statuses {
			for director := range directors {
				r.await("source of "+director, fmt.Sprintf(`"default.%s.tcp-80","address":"%s"`, name, address),
					func() string { return r.source(director) })
			}
			r.setEndpoints(name, "a")
			r.awaitServed("tcp", address, 2, `^(a<\S+ ?)+$`)
		}
	})
}
