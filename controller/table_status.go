package controller

import (
	"slices"
	"strings"
	"time"

	"github.com/drover-lb/drover/api/directorstatus"
)

// addBriefStatus adds the state of the table that is available without a pass over it.
func (t *table) addBriefStatus(st *Status) {
	st.Reconcile.Heals, st.Reconcile.Error = t.heals, errorText(t.err)
	st.Connections, st.Shape, st.Pending = t.connections, t.shape, t.pending
	st.spec, st.view, st.drained = &t.file.Spec, t.opts.Health.View(), t.drains.verdicts
	st.Drains = t.drainStatus(time.Now())
	st.want, st.have, st.Writes.Messages = t.want, t.have, t.kernel.Writes()
}

// addStatus adds the state of the table, and reports whether it is as desired.
func (t *table) addStatus(st *Status) (healthy bool) {
	t.addBriefStatus(st)
	st.Problems, st.Paths = t.problems(), t.statusOf(t.paths)
	st.names = make(map[string]string, len(st.spec.Services))
	for i := range st.spec.Services {
		st.names[st.spec.Services[i].Key.String()] = st.spec.Services[i].Name
	}

	st.Errors = make([]directorstatus.ErrorStatus, 0, len(t.failing))
	for k, f := range t.failing {
		e := directorstatus.ErrorStatus{Change: k.String(), Service: k.service.String(), Error: f.err.Error(), Since: f.since, Tries: f.tries}
		e.Name = st.names[e.Service]
		if k.server.Addr.IsValid() {
			e.Server = k.server.String()
		}
		st.Errors = append(st.Errors, e)
	}
	slices.SortFunc(st.Errors, func(a, b directorstatus.ErrorStatus) int { return strings.Compare(a.Change, b.Change) })

	st.Strangers = []string{}
	for _, k := range t.have.Keys() {
		if _, ours := t.owned[k]; !ours && t.want.Find(k) == nil {
			st.Strangers = append(st.Strangers, k.String())
		}
	}

	st.Writes.Changes = []directorstatus.ChangeCounts{}
	for k, n := range t.metrics.counted {
		st.Writes.Changes = append(st.Writes.Changes, directorstatus.ChangeCounts{Kind: k[0], Result: k[1], Count: n})
	}
	slices.SortFunc(st.Writes.Changes, func(a, b directorstatus.ChangeCounts) int {
		return strings.Compare(a.Kind+" "+a.Result, b.Kind+" "+b.Result)
	})
	return t.healthy() && len(t.pending.Ops) == 0
}
