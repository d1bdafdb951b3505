package incident

import (
	"cmp"
	"slices"
)

// receiptOf returns what a director has sent to one of its sinks about the key of an incident.
func receiptOf(in *incident, sink, director string) receipt {
	none := receipt{Sink: sink, Director: director}
	if i, found := slices.BinarySearchFunc(in.Receipts, none, bySinkAndDirector); found {
		return in.Receipts[i]
	}
	return none
}

func bySinkAndDirector(a, b receipt) int {
	return cmp.Or(cmp.Compare(a.Sink, b.Sink), cmp.Compare(a.Director, b.Director))
}

// mergeReceipts returns the latest state for each sink and director in two sorted lists. It modifies neither.
func mergeReceipts(a, b []receipt) []receipt {
	if slices.Equal(a, b) {
		return a
	}
	out := slices.Clone(a)
	for _, r := range b {
		i, found := slices.BinarySearchFunc(out, r, bySinkAndDirector)
		if !found {
			out = slices.Insert(out, i, r)
		}
		out[i].Tried = max(out[i].Tried, r.Tried)
		if r.Accepted > out[i].Accepted {
			out[i].Accepted, out[i].Open = r.Accepted, r.Open
		}
		if r.Unconfirmed > out[i].Unconfirmed {
			out[i].Unconfirmed, out[i].UnconfirmedOpen = r.Unconfirmed, r.UnconfirmedOpen
		}
	}
	return out
}
