//go:build kernel && bench

package faulttest

import (
	"encoding/json"
	"fmt"
	"net"
	"net/http"
	"os"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/drover-lb/drover/lab/faulttest/regression"
)

// recipients are the sinks of a paged site apart from Alertmanager: webhooks on the observer, and a script on each director.
type recipients struct {
	c   *cluster
	url string

	mu      sync.Mutex // guards inboxes
	inboxes map[regression.Recipient]regression.Inbox
}

// incidentEvent has the fields of an event that a recipient uses.
type incidentEvent struct {
	Time                 time.Time
	Director, Key, State string
}

// serveOnObserver runs a server there until the test ends, and returns its URL.
func serveOnObserver(c *cluster, port int, h http.Handler) string {
	observer, server := c.world.Machine("observer"), &http.Server{Handler: h}
	c.t.Cleanup(func() { _ = server.Close() })
	c.must(observer.Do(func() error {
		l, err := net.Listen("tcp4", fmt.Sprint(":", port))
		if err == nil {
			go func() { _ = server.Serve(l) }()
		}
		return err
	}))
	return fmt.Sprintf("http://%s:%d/", observer.Host.Interfaces[0].Addresses[0].Addr(), port)
}

func startRecipients(c *cluster) *recipients {
	r := &recipients{c: c, inboxes: map[regression.Recipient]regression.Inbox{}}
	r.url = serveOnObserver(c, 9095, r)
	return r
}

// sinks returns the elements of notify for a director.
func (r *recipients) sinks(h *host) []mapping {
	incidents := []string{"incident"}
	webhook := func(name regression.Recipient) mapping {
		return mapping{"name": name, "events": incidents, "webhook": r.url + string(name)}
	}
	once := webhook(regression.Once)
	once["retry_for"] = "0s"
	return []mapping{webhook(regression.Shared), webhook(regression.Failing), once,
		{"name": regression.Local, "events": incidents, "user": "root", "script": []string{"/bin/sh", "-c", "cat >>" + h.path("inbox")}}}
}

func (r *recipients) ServeHTTP(w http.ResponseWriter, req *http.Request) {
	var e incidentEvent
	name, err := regression.Recipient(req.URL.Path[1:]), json.NewDecoder(req.Body).Decode(&e)
	r.c.log.logf("pager", "%s: %s %s from %s (error: %v)", name, e.State, e.Key, e.Director, err)
	r.mu.Lock()
	defer r.mu.Unlock()
	r.inboxes[name] = append(r.inboxes[name], regression.Message{At: r.c.log.now(), Key: e.Key, State: e.State})
	if name != regression.Shared {
		w.WriteHeader(http.StatusInternalServerError)
	}
}

func (r *recipients) hasMessages() bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return len(r.inboxes) > 0
}

// localInbox returns what the script of a director has got.
func (r *recipients) localInbox(h *host) (in regression.Inbox) {
	lines, _ := os.ReadFile(h.path("inbox")) // it is missing until the first message
	for line := range strings.Lines(string(lines)) {
		if e := new(incidentEvent); json.Unmarshal([]byte(line), e) == nil { // the last line may be incomplete
			in = append(in, regression.Message{At: r.c.log.now() - time.Since(e.Time), Key: e.Key, State: e.State})
		}
	}
	return in
}

// measure adds what the recipients have got to a result. losses has the times of the faults that must page.
func (r *recipients) measure(to result, directors []*host, losses []time.Duration) {
	var local []regression.Inbox
	for _, h := range directors {
		local = append(local, r.localInbox(h))
	}
	to.addInboxes(regression.Local, losses, local...)
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, name := range []regression.Recipient{regression.Shared, regression.Failing, regression.Once} {
		to.addInboxes(name, losses, r.inboxes[name])
	}
}

// addInboxes adds the measures of a recipient, which has one inbox for each of its instances.
func (r result) addInboxes(name regression.Recipient, losses []time.Duration, inboxes ...regression.Inbox) {
	var pages []time.Duration
	for _, in := range inboxes {
		s := in.Summary()
		r[regression.Repeats.Of(name)] += float64(s.Repeats)
		r[regression.LeftOpen.Of(name)] += float64(s.LeftOpen)
		pages = slices.Concat(pages, s.Pages)
	}
	r[regression.PageDelay.Of(name)] = regression.TotalDelay(losses, pages).Seconds()
}
