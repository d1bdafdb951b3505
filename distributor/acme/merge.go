package acme

import (
	"bytes"
	"cmp"
	"strings"
	"time"
)

// accountPrefix begins the name in the identifier of an account.
const accountPrefix = "account:"

// nameOf returns the name in an identifier: see [distconf.ACME.ID].
func nameOf(id string) string {
	_, name, _ := strings.Cut(id, " ")
	return name
}

func isAccount(id string) bool { return strings.HasPrefix(nameOf(id), accountPrefix) }

// Merge adds the entries of other, and reports whether anything has changed. Of two entries, the newer one determines the state of the
// orders, but the better certificate or account key is kept whatever its version.
func (s State) Merge(other State) (changed bool) {
	now := time.Now()
	for id, theirs := range other {
		ours, known := s[id]
		if known {
			theirs = merged(id, ours, theirs, now)
		}
		if !known || ours.less(&theirs) {
			s[id], changed = theirs, true
		}
	}
	return changed
}

// merged combines two entries. If it differs from both, it gets a higher version, so that all nodes fetch it.
func merged(id string, a, b Entry, now time.Time) Entry {
	older, newer := b, a
	if a.less(&b) {
		older, newer = a, b
	}
	same := bytes.Equal(a.Cert, b.Cert) && bytes.Equal(a.Key, b.Key)
	if same && a.Generation == b.Generation || compare(id, &older, &newer, now) <= 0 {
		return newer
	}
	if len(older.Key) > 0 && isAccount(id) {
		older.Created = older.created()
	}
	// Failures belong to the worse certificate, which the node would not have ordered if it had known the better one.
	older.Updated, older.By, older.Ordering = newer.Updated+1, newer.By, newer.Ordering
	return older
}

// compare returns a positive number if a has the better certificate or account key, and 0 if neither has a usable one.
func compare(id string, a, b *Entry, now time.Time) int {
	if isAccount(id) {
		return compareAccounts(a, b)
	}
	x, y := a.pair(nameOf(id)), b.pair(nameOf(id))
	if x == nil || y == nil {
		return compareBools(x != nil, y != nil)
	}
	return cmp.Or(
		compareBools(now.Before(x.Leaf.NotAfter), now.Before(y.Leaf.NotAfter)),
		cmp.Compare(a.Generation, b.Generation),
		x.Leaf.NotAfter.Compare(y.Leaf.NotAfter),
		bytes.Compare(a.Cert, b.Cert),
	)
}

// compareAccounts prefers the established key: an external account binding may work only once, and higher limits belong to an account.
func compareAccounts(a, b *Entry) int {
	_, errA := decodeKey(a.Key)
	_, errB := decodeKey(b.Key)
	if errA != nil || errB != nil {
		return compareBools(errA == nil, errB == nil)
	}
	return cmp.Or(
		cmp.Compare(a.Generation, b.Generation),
		compareBools(!a.Unregistered, !b.Unregistered),
		cmp.Compare(b.created(), a.created()),
		bytes.Compare(a.Key, b.Key),
	)
}

// created returns when an account key was created. Earlier versions never updated its entry.
func (e *Entry) created() int64 { return cmp.Or(e.Created, e.Updated) }

func compareBools(a, b bool) int {
	switch {
	case a == b:
		return 0
	case a:
		return 1
	}
	return -1
}
