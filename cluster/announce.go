package cluster

import (
	"context"
	"time"

	"github.com/hashicorp/memberlist"
)

// manyMembers is the largest number of members for which all small records are gossiped. A gossiped record
// passes through every node about a dozen times. If each of n nodes changes a record at the same moment, as real servers
// do when they bind a new VIP, n * n records are in transit, which takes ten seconds for a hundred nodes. In larger clusters,
// only the records of directors are gossiped, because they concern every node. Other records are sent to the directors, and reach
// the remaining members with the full state exchange.
const manyMembers = 32

// announceAt lists the times after a change at which this node sends its own record to others. It does so more than once, because datagrams
// can be lost, and because a partition that is shorter than the detection of a failed member ends without a full state exchange. Gossip is
// sent to randomly chosen members in the next round, and members do not forward a record that they already have. Therefore every member
// also receives a datagram of its own. If there are many members, only directors do, and the record is gossiped again from the second time
// on.
var announceAt = []time.Duration{0, 200 * time.Millisecond, time.Second, 4 * time.Second, 10 * time.Second}

// announcement is the progress of announcing an own record.
type announcement struct {
	set  time.Time
	step int // next index in announceAt
}

func (d *announcement) due() time.Time { return d.set.Add(announceAt[d.step]) }

// gossipsLocked reports whether a record is gossiped.
func (n *Node) gossipsLocked(id recordID) bool {
	if n.alive.Load() <= manyMembers || n.directors == 0 || id.key == leavingKey || id.key == forgottenKey {
		return true
	}
	if id.node == n.opt.Name {
		return n.opt.Role == Director
	}
	m := n.members[id.node]
	return m != nil && m.Role == Director
}

// repeatAnnouncements sends own records to other nodes repeatedly for some seconds after each change, until ctx ends.
func (n *Node) repeatAnnouncements(ctx context.Context) {
	timer := time.NewTimer(time.Hour)
	defer timer.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-n.announceWake:
		case <-timer.C:
		}
		timer.Reset(time.Until(n.announceDue()))
	}
}

// announceDue sends the records that are due, by gossip or by datagrams to the members that need them, and returns when the next one is due.
func (n *Node) announceDue() time.Time {
	type datagram struct {
		to  memberlist.Address
		msg []byte
	}
	now := time.Now()
	next := now.Add(time.Hour)
	var out []datagram
	n.mu.Lock()
	for key, d := range n.announcements {
		if !d.due().After(now) {
			id := recordID{n.opt.Name, key}
			msg, gossips := n.encodeRecordsLocked([]recordID{id}), n.gossipsLocked(id)
			many := n.alive.Load() > manyMembers
			if gossips && (many || d.step == 0) {
				n.gossiped.QueueBroadcast(broadcast{id.node + " " + id.key, msg})
			}
			for _, m := range n.members {
				if (m.Role == Director || gossips && !many) && m.State == Alive && m.Name != n.opt.Name {
					out = append(out, datagram{memberlist.Address{Addr: m.Address.String(), Name: m.Name}, msg})
				}
			}
			if d.step++; d.step == len(announceAt) {
				delete(n.announcements, key)
				continue
			}
		}
		if at := d.due(); at.Before(next) {
			next = at
		}
	}
	n.mu.Unlock()
	ml := n.ml.Load()
	for _, d := range out {
		if ml == nil {
			return next
		}
		if err := ml.SendToAddress(d.to, d.msg); err != nil {
			n.log.Debug("failed to send records", "to", d.to.Name, "err", err)
			continue
		}
		n.metrics.messages.WithLabelValues("out", msgRecords.String(), "").Inc()
	}
	return next
}
