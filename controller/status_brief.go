package controller

import "context"

// BriefStatus is like [Controller.Status], at a cost that does not depend on the size of the table. It only has the groups, VIPs, sync
// daemons, connections, shape and drains, the error of the reconciliation, and what [Status.AwaitsServers] needs.
func (c *Controller) BriefStatus(ctx context.Context) (*Status, error) {
	reply := make(chan *Status, 1)
	collect := func() {
		st := new(Status)
		c.groups.addStatus(st)
		c.table.addBriefStatus(st)
		reply <- st
	}
	select {
	case c.recalls <- collect:
		return <-reply, nil
	case <-c.done:
		return nil, errStopped
	case <-ctx.Done():
		return nil, context.Cause(ctx)
	}
}
