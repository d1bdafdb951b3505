package web

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"net"
	"net/http"
	"slices"
	"strconv"
	"sync"
	"time"

	"github.com/drover-lb/drover/internal/wakeup"
)

const (
	// feedEvery is the interval at which the state is updated while pages are open. If a response is slow, for example with thousands of
	// services, the pause is feedShare times as long as the request, up to feedSlow, because the daemon may only have waited for other
	// hosts.
	feedEvery = time.Second
	feedShare = 5
	feedSlow  = 3 * time.Second
	// feedRate is the data per viewer and part in bytes per second, as long as the pause is shorter than feedSlow; feedMost always applies.
	feedRate   = 64 << 10
	feedMost   = 1 << 20
	askTimeout = 15 * time.Second
	// maxViewers is the limit of open pages, and maxViewersEach the limit per user, or per client address without users.
	maxViewers     = 512
	maxViewersEach = 64
	// pulse is the interval of the messages with the daemon's time, by which both sides detect a lost connection. A stream also checks that
	// often whether its viewer still has the same permissions.
	pulse = 2 * time.Second
	// overdue is the time without a response after which a part counts as failed, so that a page does not show its old state as live.
	overdue = 8 * time.Second
)

// Part is a part of the daemon's state that the page shows.
type Part struct {
	Name string // name of the browser event
	// Get returns the state, which is encoded as JSON unless it is [Encoded]. If the error has a method HTTPStatus, the page receives that
	// status.
	Get  func(ctx context.Context) (any, error)
	Path string // path of a GET request to Options.Source, if Get is nil
	// Urgent parts update the others when they change, such as events.
	Urgent bool
}

// Encoded is valid JSON on one line. It must not be modified.
type Encoded []byte

// feed requests the parts from the daemon, once for all viewers, and only while there are any.
type feed struct {
	source http.Handler
	parts  []Part
	wake   []chan struct{} // by index of parts, with capacity one: there is a new viewer, or a change was made

	mu      sync.Mutex // guards the following fields
	viewers int
	by      map[string]int // number of viewers per user or client address
	latest  [][]byte       // by index of parts, as JSON on one line
	changed chan struct{}
}

func newFeed(source http.Handler, parts []Part) *feed {
	f := &feed{source: source, parts: parts, latest: make([][]byte, len(parts)), changed: make(chan struct{}), by: make(map[string]int)}
	for range parts {
		f.wake = append(f.wake, make(chan struct{}, 1))
	}
	return f
}

func (f *feed) start(ctx context.Context, all *sync.WaitGroup) {
	for i := range f.parts {
		all.Go(func() { f.follow(ctx, i) })
	}
}

// follow updates one part. Each part has its own interval: some responses wait for other hosts, and take longer if one of them fails.
func (f *feed) follow(ctx context.Context, i int) {
	t := time.NewTimer(0)
	defer t.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-f.wake[i]:
		case <-t.C:
		}
		f.mu.Lock()
		watched := f.viewers > 0
		f.mu.Unlock()
		if !watched {
			continue
		}
		began := time.Now()
		b := f.askOrExpire(ctx, i)
		if f.store(i, b) && f.parts[i].Urgent {
			f.hurry(i)
		}
		size := time.Duration(len(b)) * time.Second
		t.Reset(max(feedEvery, min(feedSlow, max(feedShare*time.Since(began), size/feedRate)), size/feedMost))
	}
}

// hurry updates all parts immediately, except those with the given indexes. A part that has just changed keeps its pause: during an outage
// there are new events all the time.
func (f *feed) hurry(except ...int) {
	for i, w := range f.wake {
		if !slices.Contains(except, i) {
			wakeup.Signal(w)
		}
	}
}

// store stores a part, and notifies the viewers if it has changed.
func (f *feed) store(i int, b []byte) (changed bool) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if bytes.Equal(f.latest[i], b) {
		return false
	}
	f.latest[i] = b
	close(f.changed)
	f.changed = make(chan struct{})
	return true
}

// askOrExpire is like ask, but replaces the stored part with a failure while the response is overdue.
func (f *feed) askOrExpire(ctx context.Context, i int) []byte {
	expired := make(chan struct{})
	t := time.AfterFunc(overdue, func() {
		defer close(expired)
		f.store(i, failedPart(http.StatusGatewayTimeout, fmt.Sprintf("no response within %.0f s", overdue.Seconds())))
	})
	b := f.ask(ctx, &f.parts[i])
	if !t.Stop() {
		<-expired
	}
	return b
}

// failedPart returns what a page receives instead of a part.
func failedPart(status int, reason string) []byte {
	b, _ := json.Marshal(map[string]any{"no_answer": reason, "status": status})
	return b
}

// ask returns a response of the daemon on one line. If the request fails, the result is an object with the reason.
func (f *feed) ask(ctx context.Context, p *Part) []byte {
	ctx, cancel := context.WithTimeout(ctx, askTimeout)
	defer cancel()
	status, b, err := f.read(ctx, p)
	if err == nil && status == http.StatusOK {
		return b
	}
	var reply struct {
		Error string `json:"error"`
	}
	if json.Unmarshal(b, &reply) != nil || reply.Error == "" {
		reply.Error = fmt.Sprintf("%s: status %d, %v", p.Name, status, err)
	}
	return failedPart(status, reply.Error)
}

// read returns the JSON of a part on one line, or an object with an error, and the HTTP status.
func (f *feed) read(ctx context.Context, p *Part) (status int, b []byte, err error) {
	if p.Get == nil {
		status, b, err = get(ctx, f.source, p.Path)
		var line bytes.Buffer
		if err == nil {
			err = json.Compact(&line, b)
		}
		return status, line.Bytes(), err
	}
	status = http.StatusOK
	v, err := p.Get(ctx)
	if err != nil {
		status, v = statusOf(err), map[string]string{"error": err.Error()}
	}
	if encoded, ok := v.(Encoded); ok {
		return status, encoded, nil
	}
	b, err = json.Marshal(v)
	return status, b, err
}

// live streams the parts to a viewer, each when it has changed, for as long as p has permission. first is sent before them.
func (f *feed) live(w http.ResponseWriter, r *http.Request, p person, first any) {
	viewer := "user " + p.name
	if p.name == "" {
		viewer = clientOf(r.RemoteAddr).String()
	}
	f.mu.Lock()
	full := f.viewers >= maxViewers || f.by[viewer] >= maxViewersEach
	if !full {
		f.by[viewer]++
		f.viewers++
		if f.viewers == 1 { // the stored parts are outdated
			clear(f.latest)
		}
	}
	f.mu.Unlock()
	if full {
		w.Header().Set("Retry-After", "10")
		http.Error(w, fmt.Sprintf("too many pages are open: at most %d for one user or address, %d in total", maxViewersEach, maxViewers), http.StatusServiceUnavailable)
		return
	}
	defer func() {
		f.mu.Lock()
		f.viewers--
		if f.by[viewer]--; f.by[viewer] == 0 {
			delete(f.by, viewer)
		}
		f.mu.Unlock()
	}()
	f.hurry()

	w.Header().Set("Content-Type", "text/event-stream")
	c := http.NewResponseController(w)
	send := func(event string, data []byte) bool {
		_ = c.SetWriteDeadline(time.Now().Add(writeTimeout))
		message := net.Buffers{[]byte("event: " + event + "\ndata: "), data, []byte("\n\n")}
		_, err := message.WriteTo(w)
		return err == nil && c.Flush() == nil
	}
	b, err := json.Marshal(first)
	if err != nil || !send("hello", b) {
		return
	}
	sent := make([][]byte, len(f.parts))
	t := time.NewTicker(pulse)
	defer t.Stop()
	for p.still == nil || p.still() {
		f.mu.Lock()
		now, changed := append([][]byte(nil), f.latest...), f.changed
		f.mu.Unlock()
		for i, b := range now {
			if b != nil && !bytes.Equal(b, sent[i]) {
				if !send(f.parts[i].Name, b) {
					return
				}
				sent[i] = b
			}
		}
		select {
		case <-changed:
		case <-t.C:
			if !send("pulse", strconv.AppendInt(nil, time.Now().UnixMilli(), 10)) {
				return
			}
		case <-r.Context().Done():
			return
		}
	}
}
