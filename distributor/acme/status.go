package acme

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/drover-lb/drover/internal/admin"
)

// Status returns the state of all certificates that the listeners need, sorted by name.
func (m *Manager) Status() []admin.Order {
	m.mu.Lock()
	defer m.mu.Unlock()
	out, now := []admin.Order{}, time.Now()
	for id, w := range m.wants {
		e, leaf := m.state[id], m.leaf(id, w.name)
		s := admin.Order{Name: w.name, Error: e.Error, Ordering: m.busy[id] || (e.By != m.o.Self && now.Sub(e.Ordering) < orderTimeout)}
		s.Next = later(e.due(leaf, m.suggested(id, leaf), m.o.Self, nil, now), m.holds[w.from.Directory])
		if leaf != nil {
			s.Expires = leaf.NotAfter
		}
		out = append(out, s)
	}
	slices.SortFunc(out, func(a, b admin.Order) int { return strings.Compare(a.Name, b.Name) })
	return out
}

// ErrDemandedWait is returned by [Manager.Retry] until the Retry-After of the server has passed.
var ErrDemandedWait = errors.New("the ACME server has postponed further orders")

// Retry ends the pause after the failed order of a name, or of all names if it is empty, and returns the names. Unless force is true, it
// skips those for which the server has demanded the pause, and returns an error for them. With a name and force, it also replaces
// a valid certificate and its key.
func (m *Manager) Retry(name string, force bool) (names []string, err error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	replace := force && name != ""
	for id, w := range m.wants {
		e := m.state[id]
		until := later(e.Demanded, m.holds[w.from.Directory])
		switch {
		case name != "" && name != w.name, e.Error == "" && !replace, m.busy[id]:
		case time.Now().Before(until) && !force:
			err = errors.Join(err, fmt.Errorf("%s: %w until %s UTC", w.name, ErrDemandedWait, until.UTC().Format(time.DateTime)))
		default:
			m.change(id, func(e *Entry) { e.Retry, e.Demanded, e.Replace = time.Time{}, time.Time{}, e.Replace || replace })
			delete(m.holds, w.from.Directory)
			names = append(names, w.name)
		}
	}
	if len(names) > 0 {
		m.store(true)
		m.signalChange()
	}
	slices.Sort(names)
	return names, err
}
