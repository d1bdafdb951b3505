package history

import (
	"fmt"
	"slices"

	"github.com/drover-lb/drover/api/spec"
	"github.com/drover-lb/drover/cluster/replica"
)

// CheckInEffect returns an error that wraps [ErrSuperseded] if later versions have reverted or overwritten something that v has changed.
// Drains do not count.
func (l *Lineage) CheckInEffect(v replica.Version) error {
	applied, err := l.appliedIndex(0)
	i := l.index(v)
	if err != nil || i < 0 && l.log.Version().Less(v) || i == applied { // this director may not have received v yet
		return nil //nolint:nilerr // no later applied version is known
	}
	if i < 0 {
		return l.supersededBy(applied)
	}
	later := spec.Compare(l.undrained(i), l.undrained(applied))
	for _, line := range spec.Compare(l.undrained(i+1), l.undrained(i)) {
		if slices.Contains(later, opposite[line[0]]+line[1:]) {
			return l.supersededBy(applied)
		}
	}
	return nil
}

// opposite has the sign of the line of [spec.Compare] that reverts a line with another sign.
var opposite = map[byte]string{'+': "-", '-': "+", '~': "~"}

func (l *Lineage) supersededBy(i int) error {
	return fmt.Errorf("%w: version %v by %s", ErrSuperseded, l.entries[i].Change, l.entries[i].Who)
}

// undrained returns the values of entry i without the drains of commands. They are empty if it does not exist or is invalid.
func (l *Lineage) undrained(i int) *spec.Spec {
	if i == len(l.entries) {
		return new(spec.Spec)
	}
	doc, err := l.document(l.entries[i])
	if err != nil {
		return new(spec.Spec)
	}
	return valuesWithout(doc.Spec, doc.CommandDrains(), l.Before(l.entries[i].Change))
}
