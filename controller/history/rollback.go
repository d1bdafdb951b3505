package history

import (
	"errors"
	"slices"

	"github.com/drover-lb/drover/api/spec"
	"github.com/drover-lb/drover/api/spec/edit"
	"github.com/drover-lb/drover/cluster/replica"
)

var (
	// ErrNoEarlier means that there is nothing to roll back to.
	ErrNoEarlier = errors.New("no earlier version to restore")
	// ErrSuperseded means that a change cannot be undone, because another one has followed.
	ErrSuperseded = errors.New("a later change is in force")
)

// Rollback is the change that performs a rollback. It never restarts the drain of a command.
type Rollback struct {
	Content []byte
	// KeepDrains means that Content has no drains of commands, and that the active director must add the running ones.
	KeepDrains bool
	// Exact means that Content depends on the drains of the newest version, which must therefore still be in force.
	Exact    bool
	Restored replica.Version // zero if it only ends a drain
	Undone   replica.Entry   // the applied version that it replaces, or that stays in force if it only ends a drain
	// AlreadyUndone means that there is nothing to do, because Undone is the restore of a verification.
	AlreadyUndone bool
}

// Latest returns the rollback of the latest change, without regard to drains that have ended.
func (l *Lineage) Latest() (Rollback, error) {
	if len(l.entries) < 2 {
		return Rollback{}, ErrNoEarlier
	}
	applied, err := l.appliedIndex(0)
	if err != nil {
		return Rollback{}, err
	}
	head, err := l.document(l.entries[0])
	if err != nil {
		return Rollback{}, err
	}
	latest, err := l.latestDrains(head.CommandDrains(), applied)
	if err != nil {
		return Rollback{}, err
	}
	if len(latest) > 0 {
		next, err := without(head, latest, l.Before(l.entries[0].Change))
		return Rollback{Content: next.Text, Exact: true, Undone: l.entries[applied]}, err
	}
	if ParseNote(l.entries[applied].What).byVerification() {
		return Rollback{AlreadyUndone: true, Undone: l.entries[applied]}, nil
	}
	if applied+1 == len(l.entries) {
		return Rollback{}, ErrNoEarlier
	}
	out, err := l.Restore(l.entries[applied+1], true)
	out.Restored = l.appliedAt(applied + 1)
	return out, err
}

// appliedAt returns the applied version that was in force with entry i.
func (l *Lineage) appliedAt(i int) replica.Version {
	if j, err := l.appliedIndex(i); err == nil {
		i = j
	}
	return l.entries[i].Change
}

// latestDrains returns those running drains that the newest entry has started which has started any. It only considers the first n entries.
func (l *Lineage) latestDrains(running []edit.CommandDrain, n int) ([]edit.CommandDrain, error) {
	for i := 1; i <= n && len(running) > 0; i++ {
		old, err := l.document(l.entries[i])
		if err != nil {
			return nil, err
		}
		if started := filter(running, old.CommandDrains(), sameDrain, false); len(started) > 0 {
			return started, nil
		}
	}
	return nil, nil
}

// Restore returns the rollback to a version. With keepDrains, all running drains of commands continue, otherwise only those that the
// version has, too.
func (l *Lineage) Restore(to replica.Entry, keepDrains bool) (Rollback, error) {
	head, err := l.document(l.entries[0])
	if err != nil {
		return Rollback{}, err
	}
	target, err := l.document(to)
	if err != nil {
		return Rollback{}, err
	}
	next, err := WithoutDrains(target, l.Before(to.Change))
	if err != nil {
		return Rollback{}, err
	}
	out := Rollback{Content: next.Text, KeepDrains: keepDrains, Restored: to.Change, Undone: l.entries[l.index(l.appliedAt(0))]}
	if keepDrains {
		return out, nil
	}
	running := head.CommandDrains()
	ending := filter(running, target.CommandDrains(), sameServer, false)
	if len(ending) < len(running) {
		head.Spec = valuesWithout(head.Spec, ending, l.Before(l.entries[0].Change))
		err = l.carry(head, next, &out)
	}
	return out, err
}

// carry sets the content of a rollback to next, with the drains of from.
func (l *Lineage) carry(from, next edit.Document, out *Rollback) (err error) {
	pooled := func(svc *spec.Service, r *spec.RealServer) bool {
		return listedForDrain(edit.CommandDrain{Name: r.Name, Service: svc, Server: r}, l.Before(l.entries[0].Change))
	}
	from.Text = append([]byte("\n"), from.Text...) // only for its marks: from may have the text of next, but other values
	out.KeepDrains, out.Exact = false, true
	out.Content, _, err = edit.KeepDrains(from, next, pooled)
	return err
}

// Undo returns the rollback of a version that only drains have followed. They continue, and so do the drains that the version itself has
// ended, for example by removing their servers.
func (l *Lineage) Undo(v replica.Version) (Rollback, error) {
	applied, err := l.appliedIndex(0)
	i := l.index(v)
	switch {
	case err != nil:
		return Rollback{}, err
	case i < 0 || i > applied:
		return Rollback{}, l.supersededBy(applied)
	case l.entries[i].Parent.IsZero():
		return Rollback{Content: (&spec.Spec{}).Format(), KeepDrains: true, Undone: l.entries[i]}, nil
	case i+1 == len(l.entries):
		return Rollback{}, ErrNoEarlier
	}
	out, err := l.Restore(l.entries[i+1], true)
	if err != nil {
		return out, err
	}
	out.Restored = l.appliedAt(i + 1)
	err = l.carryEnded(i, &out)
	return out, err
}

// carryEnded adds the drains that entry i has ended to its rollback.
func (l *Lineage) carryEnded(i int, out *Rollback) error {
	head, _ := l.document(l.entries[0]) // Restore has parsed both
	old, _ := l.document(l.entries[i+1])
	undone, err := l.document(l.entries[i])
	if err != nil {
		return err
	}
	ended := filter(old.CommandDrains(), undone.CommandDrains(), sameServer, false)
	if len(ended) == 0 || l.entries[i].Parent != l.entries[i+1].Change { // a missing entry may have ended them
		return nil
	}
	all := head.Spec.Clone()
	for _, d := range ended {
		if d.Service == nil {
			all.Distribution.Drained = append(all.Distribution.Drained, d.Name)
			all.Distribution.SetSelfDrained(d.Name, slices.Contains(old.Spec.Distribution.SelfDrained, d.Name))
			continue
		}
		only := *d.Service
		only.RealServers, only.DrainedMembers, only.Members = nil, nil, nil
		if d.OfMember() {
			only.SetMemberDrain(d.Name, d.Server.Drain)
		} else {
			only.RealServers = []spec.RealServer{*d.Server}
		}
		all.Services = append(all.Services, only)
	}
	next, err := spec.ParseSpec("", out.Content)
	if err != nil {
		return err
	}
	return l.carry(edit.Document{Text: head.Text, Spec: &all}, edit.Document{Text: out.Content, Spec: &next.Spec}, out)
}
