package api

import (
	"cmp"
	"slices"

	"github.com/drover-lb/drover/internal/admin"
)

// Condition returns the IfVersion of a change that is based on this document. It is never empty, which would mean no condition.
func (d *Document) Condition() string { return cmp.Or(d.Version, admin.NoVersion) }

// Lineage returns the newest version of a history and those on which it is based, newest first. It ends where one of them is missing,
// unless only drains are.
func Lineage(history []Entry) []Entry {
	if !slices.ContainsFunc(history, func(e Entry) bool { return e.Parent != "" }) {
		return history // it is empty, or was stored without parents
	}
	out := []Entry{history[0]}
	for _, e := range history[1:] {
		if e.Version == out[len(out)-1].Parent || e.Archived {
			out = append(out, e)
		} else if e.Acked && !slices.ContainsFunc(history, func(o Entry) bool { return o.Version == out[len(out)-1].Parent }) {
			break
		}
	}
	return out
}

// isChange reports whether the body of a request changes the specification.
func isChange(body any) bool {
	switch body.(type) {
	case admin.Change, Rollback, admin.Revert, admin.ServerDrain, Shift:
		return !isDryRun(body)
	}
	return false
}

// isDryRun reports whether the body of a request only asks for the effects of a change.
func isDryRun(body any) bool {
	switch c := body.(type) {
	case admin.Change:
		return c.DryRun
	case admin.Revert:
		return c.DryRun
	case Rollback:
		return c.DryRun
	case admin.ServerDrain:
		return c.DryRun
	case Shift:
		return c.DryRun
	case DrainRequest:
		return c.DryRun
	}
	return false
}
