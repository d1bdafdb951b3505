package history

import (
	"fmt"
	"slices"

	"github.com/drover-lb/drover/api/spec"
	"github.com/drover-lb/drover/api/spec/edit"
	"github.com/drover-lb/drover/cluster/replica"
)

// Lineage is the newest version of a history with those on which it is based. It parses each version when it is first needed, and is not
// safe for concurrent use.
type Lineage struct {
	log     replica.Log
	entries []replica.Entry // newest first; drains may be missing between two of them
	parse   Parser
	parsed  map[replica.Version]*spec.File
}

// Parser is [spec.ParseSpec], or an equivalent that reuses earlier results.
type Parser func(name string, text []byte) (*spec.File, error)

// NewLineage returns the lineage of the result of [replica.Replicator.History].
func NewLineage(log replica.Log, parse Parser) *Lineage {
	l := &Lineage{log: log, parse: parse, parsed: make(map[replica.Version]*spec.File)}
	e, ok := log.Head()
	for ok {
		l.entries = append(l.entries, e)
		e, ok = l.predecessor(e)
	}
	return l
}

// predecessor returns the parent of e, or else the applied version before it if only drains are missing between them.
func (l *Lineage) predecessor(e replica.Entry) (replica.Entry, bool) {
	for _, v := range []replica.Version{e.Parent, ParseNote(e.What).Applied} {
		if older, err := l.log.Get(v); err == nil && older.Change.Less(e.Change) {
			return older, true
		}
	}
	for _, older := range l.log.List() {
		if older.Change.Less(e.Change) && l.log.Outcome(older.Change) != replica.Discarded {
			return older, l.log.Archived(older.Change) && !IsDrain(e)
		}
	}
	return e, false
}

func (l *Lineage) document(e replica.Entry) (edit.Document, error) {
	f := l.parsed[e.Change]
	if f == nil {
		var err error
		f, err = l.parse("version "+e.Change.String(), e.Content)
		if err != nil {
			return edit.Document{}, err
		}
		l.parsed[e.Change] = f
	}
	return edit.Document{Text: e.Content, Spec: &f.Spec}, nil
}

// Before returns the valid versions that are older than v, except for drains: parsing them would slow down parallel deployments.
func (l *Lineage) Before(v replica.Version) Past {
	return func(yield func(edit.Document) bool) {
		for _, e := range l.entries {
			if !e.Change.Less(v) || IsDrain(e) {
				continue
			}
			if doc, err := l.document(e); err == nil && !yield(doc) {
				return
			}
		}
	}
}

// Applied returns the applied version in force, according to the notes; zero if the history is empty.
func (l *Lineage) Applied() replica.Version {
	head, _ := l.log.Head()
	if v := ParseNote(head.What).Applied; !v.IsZero() {
		return v
	}
	return head.Change
}

// OnlyDrainsSince reports whether v is an earlier version, and all later ones are known to be drains. v need not be in the history.
func (l *Lineage) OnlyDrainsSince(v replica.Version) bool {
	applied, head := l.Applied(), l.log.Version()
	return applied.Index <= v.Index && v.Index < head.Index && applied.Epoch <= v.Epoch && v.Epoch <= head.Epoch &&
		(v.Index == applied.Index && l.wasInForceAs(v) || v.Index > applied.Index && l.log.Outcome(v) != replica.Discarded)
}

// wasInForceAs reports whether v is the applied version, or a restatement of it.
func (l *Lineage) wasInForceAs(v replica.Version) bool {
	e, err := l.log.Get(v)
	return v == l.Applied() || err == nil && e.Change == l.Applied()
}

// StaleDrain returns the name of a real server whose drain a file has copied from a command; "" if there is none. base is the version on
// which the file is based.
func (l *Lineage) StaleDrain(file edit.Document, base replica.Version) string {
	file.Text = nil // without marks, the drains of commands are all those that look like one
	suspects := file.CommandDrains()
	if len(suspects) == 0 {
		return ""
	}
	e, err := l.log.Get(base)
	known := err == nil
	if !known {
		e = l.entries[0]
	}
	doc, err := l.document(e)
	if err != nil {
		return suspects[0].Name
	}
	if commands := doc.CommandDrains(); known {
		suspects = filter(suspects, commands, sameServer, true)
	} else { // only the drains of the applied file are known not to be stale
		doc.Text = nil
		suspects = filter(suspects, filter(doc.CommandDrains(), commands, sameServer, false), sameServer, false)
	}
	if len(suspects) == 0 {
		return ""
	}
	return suspects[0].Name
}

// isDrain reports whether entry i only starts or ends drains. It compares the contents if an earlier release has stored the entry.
func (l *Lineage) isDrain(i int) bool {
	e := l.entries[i]
	if ParseNote(e.What).Summary != "" || i+1 == len(l.entries) {
		return IsDrain(e)
	}
	next, err := l.document(e)
	if err != nil {
		return false
	}
	old, err := l.document(l.entries[i+1])
	if err != nil {
		return false
	}
	_, only := Describe(old, next, l.Before(l.entries[i+1].Change))
	return only
}

// appliedIndex returns the index of the newest entry from i on that is not a drain.
func (l *Lineage) appliedIndex(i int) (int, error) {
	for j := i; j < len(l.entries); j++ {
		if !l.isDrain(j) {
			return j, nil
		}
	}
	return 0, fmt.Errorf("%w: the applied version is not in the history of this director", ErrNoEarlier)
}

func (l *Lineage) index(v replica.Version) int {
	return slices.IndexFunc(l.entries, func(e replica.Entry) bool { return e.Change == v || e.Version == v })
}
