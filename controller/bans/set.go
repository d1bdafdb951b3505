package bans

import (
	"cmp"
	"fmt"
	"hash/fnv"
	"iter"
	"maps"
	"net/netip"
	"slices"
	"time"

	"github.com/drover-lb/drover/api"
)

// id identifies a record: by the process that has made it, which numbers its records from 1.
type id struct {
	Origin string `json:"origin"`
	Number uint64 `json:"number"`
}

// record is a ban of one prefix, or a block list. It is never modified.
type record struct {
	id
	Prefixes []netip.Prefix `json:"prefixes"`
	List     string         `json:"list,omitempty"`
	Service  string         `json:"service,omitempty"`
	Endpoint string         `json:"endpoint,omitempty"` // of Service, which may be renamed
	Reason   string         `json:"reason,omitempty"`
	By       string         `json:"by"`
	User     string         `json:"user,omitempty"` // of the TLS listener; "" for the socket
	Since    time.Time      `json:"since"`
	Until    time.Time      `json:"until,omitzero"`
}

func (r *record) expired(now time.Time) bool { return !r.Until.IsZero() && !now.Before(r.Until) }

// isFor reports whether r is limited to a service, under its current or a former name.
func (r *record) isFor(name, endpoint string) bool {
	return r.Service == name || (endpoint != "" && r.Endpoint == endpoint)
}

// outlasts reports whether r ends no earlier than o.
func (r *record) outlasts(o *record) bool {
	return r.Until.IsZero() || (!o.Until.IsZero() && !r.Until.Before(o.Until))
}

func (r *record) ban() api.Ban {
	b := api.Ban{List: r.List, Service: r.Service, Reason: r.Reason, By: r.By, Since: r.Since, Until: r.Until}
	if r.List == "" {
		b.Prefix = r.Prefixes[0]
	} else {
		b.Prefixes = len(r.Prefixes)
	}
	return b
}

// numbers has the highest number of each origin that a director has seen, whether or not that record still exists.
type numbers map[string]uint64

// delta is a change of a set, and a line of the journal.
type delta struct {
	Add  []*record `json:"add,omitempty"` // for each origin in ascending order
	Drop []id      `json:"drop,omitempty"`
	Seen numbers   `json:"seen,omitempty"`
}

func (d *delta) empty() bool { return len(d.Add)+len(d.Drop)+len(d.Seen) == 0 }

// set is an observed-remove set without tombstones. A record that another director has seen, and no longer has, was lifted. So directors
// converge in any order of their exchanges, and one that was down for a year revives no ban.
type set struct {
	records map[string][]*record // by origin, in ascending order
	seen    numbers
	now     time.Time // of the last call of [Store.expire]
}

func newSet() *set { return &set{records: make(map[string][]*record), seen: make(numbers)} }

func (s *set) all() iter.Seq[*record] {
	return func(yield func(*record) bool) {
		for _, origin := range slices.Sorted(maps.Keys(s.records)) {
			for _, r := range s.records[origin] {
				if !yield(r) {
					return
				}
			}
		}
	}
}

// apply makes a change. Repeating it has no effect.
func (s *set) apply(d *delta) {
	for _, r := range d.Add {
		if r.Number > s.seen[r.Origin] && len(r.Prefixes) > 0 {
			s.records[r.Origin], s.seen[r.Origin] = append(s.records[r.Origin], r), r.Number
		}
	}
	for origin, n := range d.Seen {
		s.seen[origin] = max(s.seen[origin], n)
	}
	dropped := make(map[string]map[uint64]bool)
	for _, x := range d.Drop {
		if dropped[x.Origin] == nil {
			dropped[x.Origin] = make(map[uint64]bool)
		}
		dropped[x.Origin][x.Number] = true
	}
	for origin, gone := range dropped {
		s.records[origin] = slices.DeleteFunc(s.records[origin], func(r *record) bool { return gone[r.Number] })
	}
}

// inForce returns the records that have not expired.
func (s *set) inForce() iter.Seq[*record] {
	return func(yield func(*record) bool) {
		for r := range s.all() {
			if !r.expired(s.now) && !yield(r) {
				return
			}
		}
	}
}

// whole returns the change that makes s from an empty set.
func (s *set) whole() *delta { return &delta{Add: slices.Collect(s.all()), Seen: maps.Clone(s.seen)} }

// run is a range of numbers, including both ends.
type run [2]uint64

// live returns the numbers of the records of each origin.
func (s *set) live() map[string][]run {
	out := make(map[string][]run)
	for origin, records := range s.records {
		var runs []run
		for _, r := range records {
			if n := len(runs); n > 0 && runs[n-1][1]+1 == r.Number {
				runs[n-1][1]++
			} else {
				runs = append(runs, run{r.Number, r.Number})
			}
		}
		if runs != nil {
			out[origin] = runs
		}
	}
	return out
}

// digest returns a text that is equal for equal sets; "" if there has never been a ban.
func (s *set) digest() string {
	if len(s.seen) == 0 {
		return ""
	}
	h := fnv.New128a()
	_, _ = fmt.Fprint(h, s.seen, s.live()) // sorts the keys
	return fmt.Sprintf("%x", h.Sum(nil))
}

// offer is what a director needs to catch up with another one.
type offer struct {
	Seen    numbers          `json:"seen"` // up to which Live and Records are complete
	Live    map[string][]run `json:"live"`
	Records []*record        `json:"records"` // that the receiver has not seen
	More    bool             `json:"more,omitempty"`
}

// Estimates of the size of an offer in bytes. maxOffer leaves room in a message for one more list of the largest size.
const recordSize, prefixSize, maxOffer = 600, 46, 2 << 20

// offer returns the offer for a director that has seen some records.
func (s *set) offer(theirs numbers) *offer {
	o, size := &offer{Seen: maps.Clone(s.seen), Live: s.live()}, 0
	for _, origin := range slices.Sorted(maps.Keys(s.records)) {
		records := s.records[origin]
		unseen, _ := slices.BinarySearchFunc(records, theirs[origin]+1, func(r *record, n uint64) int { return cmp.Compare(r.Number, n) })
		for _, r := range records[unseen:] {
			if size >= maxOffer {
				o.Seen[origin], o.More = r.Number-1, true
				break
			}
			o.Records, size = append(o.Records, r), size+recordSize+prefixSize*len(r.Prefixes)
		}
	}
	return o
}

// merge returns the change that an offer brings.
func (s *set) merge(o *offer) *delta {
	d := &delta{Seen: make(numbers)}
	for _, r := range o.Records {
		if r != nil && r.Number > s.seen[r.Origin] {
			d.Add = append(d.Add, r)
		}
	}
	for origin, n := range o.Seen {
		if n > s.seen[origin] {
			d.Seen[origin] = n
		}
		runs := o.Live[origin]
		for _, r := range s.records[origin] {
			for len(runs) > 0 && runs[0][1] < r.Number {
				runs = runs[1:]
			}
			if live := len(runs) > 0 && runs[0][0] <= r.Number; r.Number <= n && !live {
				d.Drop = append(d.Drop, r.id)
			}
		}
	}
	return d
}
