package incident

import (
	"time"

	"github.com/drover-lb/drover/internal/problem"
)

// legacyKeys has the keys that a sender of release 0.9 has probably opened, since it does not share them. If that director is lost, its
// successor ends them. Pagers ignore the end of a key that they do not know.
type legacyKeys map[string]*legacyKey

type legacyKey struct {
	incident
	sender string
	seen   time.Time // when it last had a problem, or an outage was open
}

// note adds the keys of the problems that a live sender of release 0.9 reports.
func (k legacyKeys) note(sender string, entries map[string]*entry, now time.Time) {
	severity := problem.Degraded // release 0.9 reports an outage with the key of any of its causes
	for _, e := range entries {
		if e.present && e.isOutage() {
			severity = problem.Critical
		}
	}
	for _, e := range entries {
		hasLasted := e.present && e.last.Sub(e.first) > e.delay
		if !hasLasted || e.isOutage() || e.incident != nil {
			continue
		}
		key := limitKey(e.key)
		if k[key] == nil {
			k[key] = &legacyKey{incident: incident{Key: key, Severity: severity, Title: e.Text, Opened: e.first}, seen: now}
		}
		k[key].sender = sender
		if severity == problem.Critical {
			k[key].Severity = severity
		}
	}
}

// endLegacyKeys ends the keys of a lost sender whose problems have ended, and forgets those that another director ends.
func (d *desk) endLegacyKeys(s *Site) {
	hosts, inUse := hostsOf(s.Cluster), make(map[string]bool)
	inOutage := false
	for _, e := range d.tracker.entries {
		if e.present || e.incident != nil {
			inUse[limitKey(e.key)], inOutage = true, inOutage || e.isOutage()
		}
	}
	for key, x := range d.legacy {
		own := d.ledger.incidents[key]
		_, upgraded := d.peers[x.sender] // it has read its own file
		switch absence := s.Time.Sub(x.seen); {
		case upgraded, own != nil && own.IsOpen():
			delete(d.legacy, key)
		case inUse[key], inOutage, d.tracker.vacant:
			x.seen = s.Time
		case hosts.alive(x.sender):
			if absence > 2*restartTime {
				delete(d.legacy, key)
			}
		case absence >= restartTime && d.sender == d.ledger.self:
			d.ledger.end(&x.incident, s.Time)
			delete(d.legacy, key)
		}
	}
}
