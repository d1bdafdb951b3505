package incident

import (
	"context"
	"encoding/json"
	"errors"
	"io/fs"
	"log/slog"
	"maps"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/drover-lb/drover/cluster/gossip"
	"github.com/drover-lb/drover/internal/host/atomicfile"
	"github.com/drover-lb/drover/internal/problem"
	"github.com/drover-lb/drover/internal/textfile"
	"github.com/drover-lb/drover/internal/wakeup"
)

const (
	fileName = "incidents.json"
	maxFile  = 64 << 20 // bytes
	// maxStoreWait is how long a beginning waits for the file. It exceeds the pause between two writes.
	maxStoreWait = 1500 * time.Millisecond
)

// savedIncident is an element of the file.
type savedIncident struct {
	incident
	Peak problem.Severity `json:"peak,omitempty"` // the severity while it is open; a file of release 0.9 has no other
	Sent bool             `json:"sent,omitempty"`
	// Planned is only set in an element without a key.
	Planned map[string]time.Time `json:"planned,omitempty"`
}

// store keeps the incidents in a file, so that the next process ends them instead of reporting them again.
type store struct {
	path    string // "" without a data directory
	log     *slog.Logger
	changed chan struct{} // capacity 1
	last    gossip.Incidents

	mu      sync.Mutex      // guards waiting
	waiting []chan struct{} // closed after the next write
}

func newStore(dataDir string, log *slog.Logger) *store {
	s := &store{log: log, changed: make(chan struct{}, 1)}
	if dataDir != "" {
		s.path = filepath.Join(dataDir, fileName)
	}
	return s
}

// load returns the content of the file.
func (s *store) load() gossip.Incidents {
	text, err := textfile.ReadFile(s.path, maxFile)
	if err != nil {
		text = []byte("[]")
	}
	r, invalid := decodeFile(text)
	err = errors.Join(err, invalid)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		s.log.Warn("failed to read the open incidents; resolve those that have ended by hand", "error", err)
	}
	return r
}

// update makes run write the file if a record differs from the last one. Only one goroutine may call it.
func (s *store) update(r *gossip.Incidents) {
	if !reflect.DeepEqual(r.List, s.last.List) || !maps.Equal(r.Planned, s.last.Planned) {
		s.last = *r
		wakeup.Signal(s.changed)
	}
}

// requestWrite returns a channel that is closed after a write that begins later has ended or failed; nil without a file.
func (s *store) requestWrite() <-chan struct{} {
	if s.path == "" {
		return nil
	}
	written := make(chan struct{})
	s.mu.Lock()
	s.waiting = append(s.waiting, written)
	s.mu.Unlock()
	wakeup.Signal(s.changed)
	return written
}

// run writes the file until ctx ends, and then once more.
func (s *store) run(ctx context.Context, record func() gossip.Incidents) {
	if s.path == "" {
		return
	}
	var covered []chan struct{} // by the current write
	encode := func() []byte {
		s.mu.Lock()
		covered, s.waiting = s.waiting, nil
		s.mu.Unlock()
		return encodeFile(record())
	}
	failed := func(err error) {
		s.log.Warn("failed to save the open incidents; the next process may repeat their messages", "error", err)
	}
	atomicfile.MirrorThen(ctx, s.path, s.changed, encode, failed, func() {
		for _, written := range covered {
			close(written)
		}
	})
}

func encodeFile(r gossip.Incidents) []byte {
	list := []savedIncident{}
	for _, in := range r.List {
		x := savedIncident{incident: in}
		if in.IsOpen() {
			x.Peak, x.Sent = in.Severity, true
		}
		list = append(list, x)
	}
	if len(r.Planned) > 0 {
		list = append(list, savedIncident{Planned: r.Planned})
	}
	text, _ := json.Marshal(list) // it has no value that can fail
	return text
}

func decodeFile(text []byte) (r gossip.Incidents, err error) {
	var list []savedIncident
	if err := json.Unmarshal(text, &list); err != nil {
		return r, err
	}
	for _, x := range list {
		if x.Key == "" {
			r.Planned = x.Planned
			continue
		}
		if x.Revision == 0 {
			x.Severity, x.Revision = x.Peak, x.Opened.UnixMilli()
			x.Problems = upgradeWatches(x.Problems)
		}
		r.List = append(r.List, x.incident)
	}
	return r, nil
}

// upgradeWatches completes the problems that release 0.9 has stored from their IDs, and gives critical ones the ID of their outage.
func upgradeWatches(list []watch) (out []watch) {
	for _, w := range list {
		kind := problem.Kind{Code: w.Code, Severity: w.Severity}
		f := finding{Problem: kind.New(problem.Details{})}
		if fields := strings.Split(strings.Trim(w.ID, "{}"), " "); len(fields) == 7 { // see [problem.Key]; names may contain spaces
			f.VIP, f.Service, f.Pool, f.Subject = fields[1], fields[3], fields[4], fields[6]
			f.AllClients = f.Is(problem.PoolDown)
			w.VIP, w.Service, w.Pool, w.Symptoms = f.VIP, f.Service, f.Pool, symptomsOf(&f, nil)
			if w.Severity == problem.Critical {
				w.ID, w.Subject = formerLoss(&f.Problem).key(), ""
			}
		}
		if !slices.ContainsFunc(out, func(x watch) bool { return x.ID == w.ID }) {
			out = append(out, w)
		}
	}
	return out
}

// stored returns the content of the file. A beginning in a queue counts as unconfirmed, because it may arrive just before a kill. A
// tentative incident is only kept for its end.
func (d *desk) stored() gossip.Incidents {
	r := d.record()
	for i := range r.List {
		in := &r.List[i]
		in.Receipts = mergeReceipts(in.Receipts, d.courier.beginnings[in.Key])
	}
	r.List = slices.DeleteFunc(r.List, func(in incident) bool { return in.Tentative && !d.ledger.owesEnd(&in) })
	return r
}

// restore adds the content of the file.
func (d *desk) restore(r gossip.Incidents, now time.Time) {
	for _, in := range r.List {
		d.ledger.merge(withFormerReceipts(in, d.ledger.self), now)
		if in.Tentative {
			d.ledger.retract(d.ledger.incidents[in.Key], now)
		}
	}
	d.tracker.learnOnsets(r.Planned)
	d.restored = now
}
