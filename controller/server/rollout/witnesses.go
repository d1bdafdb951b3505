package rollout

import (
	"context"
	"errors"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/drover-lb/drover/cluster"
	"github.com/drover-lb/drover/cluster/gossip"
	"github.com/drover-lb/drover/internal/admin"
	"github.com/drover-lb/drover/internal/health/outcome"
)

// witnessTimeout limits the queries to all witnesses together.
const witnessTimeout = 2 * time.Second

// witness is a director or a distributor, with its report about clients.
type witness struct {
	outcome.Report
	name, role string
	failure    string // why the report is empty, as a sentence
}

// askWitnesses sends the query for its role to each live director and distributor.
func (r *Rollout) askWitnesses(ctx context.Context, queries map[string]outcome.Query) (out []*witness) {
	ctx, cancel := context.WithTimeout(ctx, witnessTimeout)
	defer cancel()
	var group errgroup.Group
	group.SetLimit(maxAsking)
	ask := func(name, role string, state cluster.State) {
		if q, wanted := queries[role]; wanted && state == cluster.Alive {
			w := &witness{name: name, role: role}
			out = append(out, w)
			group.Go(func() error { w.ask(ctx, r.o.Node, &q); return nil })
		}
	}
	for _, m := range r.o.Node.Members() {
		if m.Role == cluster.Director {
			ask(m.Name, admin.Director, m.State)
		}
	}
	for _, record := range gossip.DistributorRecord.Raw(r.o.Node) {
		ask(record.Node, admin.Distributor, record.State)
	}
	_ = group.Wait() // the witnesses have the errors
	return out
}

func (w *witness) ask(ctx context.Context, n *cluster.Node, q *outcome.Query) {
	var err error
	w.Report, err = gossip.ClientsCall.Ask(ctx, n, w.name, *q)
	if _, responds := errors.AsType[*cluster.RemoteError](err); responds {
		w.failure = w.role + " " + w.name + " cannot report its clients; it may have restarted"
	} else if err != nil {
		w.failure = w.role + " " + w.name + " does not respond"
	}
}
