package conntable

import (
	"net/netip"
	"time"

	"github.com/drover-lb/drover/ipvs"
)

// syncDelay is how much later than its last packet a sync message can have refreshed an entry: the kernel holds back the newest connection
// for up to 3 s, and lists whole seconds.
const syncDelay = 4 * time.Second

// staleAfter is how much older than its last packet an entry must be to get a new timeout. Without lost sync messages, it is at most
// net.ipv4.vs.sync_refresh_period behind.
const staleAfter = 10*time.Second + syncDelay

// comparison calculates the entries that a table should have.
type comparison struct {
	*Table
	listed  bool           // have is the kernel's table; otherwise it is empty
	have    map[key]*Entry // never modified
	changed map[key]Entry
}

// compare returns the entries that must be added or changed. Agents overrule directors.
func (c *comparison) compare(ev *Evidence) (out []Entry) {
	c.changed = make(map[key]Entry)
	for i := range ev.Directors {
		c.mergeDirector(&ev.Directors[i])
	}
	for i := range ev.Directors {
		c.endMissingAtDirector(&ev.Directors[i])
	}
	c.endMissingAtServers(ev.Servers)
	c.mergeServers(ev.Servers)
	c.endLocalOfOthers()
	for k, e := range c.changed {
		old := c.have[k]
		if old == nil || old.State != e.State || old.Destination != e.Destination || old.staleFor(&e) {
			out = append(out, e)
		}
	}
	return out
}

// staleFor reports whether e would expire much earlier than newer, which is the same connection to the same server.
func (e *Entry) staleFor(newer *Entry) bool {
	return e.Destination == newer.Destination && newer.Last.After(e.Last.Add(staleAfter))
}

// mayBeOpen reports whether the state of an entry does not contradict an open socket, even if it is newer than the socket's list. A reset
// may have been suppressed or ignored, and no further packet would then change the state CLOSE.
func (e *Entry) mayBeOpen() bool { return e.State == opening || e.State == ended || e.State == reset }

// get returns an entry with the changes so far.
func (c *comparison) get(k key) (Entry, bool) {
	if e, ok := c.changed[k]; ok {
		return e, true
	}
	if e := c.have[k]; e != nil {
		return *e, true
	}
	return Entry{}, false
}

// established yields the established TCP connections, with the changes so far.
func (c *comparison) established(yield func(Entry) bool) {
	for k, e := range c.changed {
		if c.have[k] == nil && e.tcp() && e.State == established && !yield(e) {
			return
		}
	}
	for k := range c.have {
		if e, _ := c.get(k); e.tcp() && e.State == established && !yield(e) {
			return
		}
	}
}

// counted yields the TCP connections that the kernel may count as active: the established ones, and its own handshakes.
func (c *comparison) counted(yield func(Entry) bool) {
	for k := range c.have {
		if e, _ := c.get(k); e.tcp() && e.State == opening && !yield(e) {
			return
		}
	}
	c.established(yield)
}

func (c *comparison) setState(e Entry, state string) {
	e.State = state
	c.changed[e.key()] = e
}

// mergeDirector adds the entries of another director that are missing, and takes its TCP states and timeouts if they are newer.
func (c *comparison) mergeDirector(l *DirectorList) {
	if !c.listed {
		return // its entries could replace newer ones
	}
	for _, other := range l.Entries {
		if r, ok := c.Route(&other); !ok || other.Protocol == ipvs.SCTP || other.template() && r.Persistence == 0 {
			continue
		}
		own, ok := c.get(other.key())
		switch {
		case !ok, own.Protocol == ipvs.UDP && !own.template() && own.staleFor(&other):
			c.changed[other.key()] = other
		case own.tcp():
			c.mergeState(own, other, l)
		}
	}
}

// mergeState decides between two versions of a TCP connection.
func (c *comparison) mergeState(own, other Entry, l *DirectorList) {
	// The other director has seen all that this one knows, unless a real server has reported the end.
	outdated := own.Last.Before(l.Held[own.Virtual.Addr()]) && own.State != ended
	switch other.State {
	case established:
		handshake := own.State == opening && own.Destination == other.Destination
		if outdated || handshake || other.Last.After(own.Last.Add(syncDelay)) {
			c.changed[own.key()] = other
		}
	case opening:
	default: // a sync message that was on its way may have overwritten the end here
		if own.State == established && own.Last.Before(l.Asked) && (outdated || other.Last.Add(syncDelay).After(own.Last)) {
			c.setState(own, ended)
		}
	}
}

// endMissingAtDirector ends the connections that the holder of their VIP lacks, although it has seen all their packets.
func (c *comparison) endMissingAtDirector(l *DirectorList) {
	if len(l.Held) == 0 {
		return
	}
	listed := make(map[key]bool, len(l.Entries))
	for i := range l.Entries {
		listed[l.Entries[i].key()] = true
	}
	for e := range c.established {
		if !listed[e.key()] && e.Last.Before(l.Held[e.Virtual.Addr()]) {
			c.setState(e, ended)
		}
	}
}

// endMissingAtServers ends the connections that their real servers lack, or that their clients have closed there.
func (c *comparison) endMissingAtServers(lists []ServerList) {
	type socketKey struct {
		server        netip.Addr
		client, local netip.AddrPort
	}
	listOf, closed := make(map[netip.Addr]*ServerList), make(map[socketKey]bool)
	for i := range lists {
		l := &lists[i]
		for _, a := range l.Addresses {
			listOf[a] = l
		}
		for _, sockets := range [][]Socket{l.Sockets, l.Translated} {
			for _, s := range sockets {
				closed[socketKey{l.Addresses[0], s.Client, s.Local}] = s.Closed
			}
		}
	}
	for e := range c.counted {
		l := listOf[e.Destination.Addr()]
		if l == nil || !e.Last.Before(l.Asked) || !l.Sees(e.Virtual) || !c.keepsAddress(&e) {
			continue
		}
		half, found := closed[socketKey{l.Addresses[0], e.Client, e.Virtual}]
		_, translated := closed[socketKey{l.Addresses[0], e.Client, e.Destination}] // opened before a change of forwarding
		switch {
		case half:
			e.Last = l.Asked
			c.setState(e, halfClosed)
		case found || translated:
		case e.State == opening: // it must not stay longer than a handshake, or a flood would fill the table
			e.Last = l.Asked.Add(fixedTimeouts[opening] - c.timeouts.TCP)
			c.setState(e, ended)
		default:
			c.setState(e, ended)
		}
	}
}

// keepsAddress reports whether the packets of an entry reach a server in the table with the VIP as their destination.
func (c *comparison) keepsAddress(e *Entry) bool {
	r, ok := c.Route(e)
	return ok && r.Forward != ipvs.Masq
}

// report is a socket as the entry that it needs.
type report struct {
	Entry
	socket *Socket
	list   *ServerList
}

// newest returns the sockets that need an entry. If a client has used the same port twice, the older connection has ended.
func (c *comparison) newest(lists []ServerList) map[key]report {
	out := make(map[key]report)
	for i := range lists {
		l := &lists[i]
		for j := range l.Sockets {
			s := &l.Sockets[j]
			server := l.addressFor(s.Local.Addr())
			e := Entry{Protocol: ipvs.TCP, Client: s.Client, Virtual: s.Local, Destination: netip.AddrPortFrom(server, s.Local.Port()),
				Last: l.Asked.Add(-s.Idle), connected: s.Idle > 0}
			if twice, ok := out[e.key()]; ok && twice.Last.After(e.Last) {
				continue
			}
			if !s.Balanced(server, c.timeouts) {
				continue
			}
			r, ok := c.Route(&e)
			if ok {
				out[e.key()] = report{e, s, l}
			}
			c.waiting = c.waiting || r.NoServer
		}
	}
	return out
}

// mergeServers adds the sockets of the real servers that are missing, and makes those count that are open.
func (c *comparison) mergeServers(lists []ServerList) {
	for k, r := range c.newest(lists) {
		own, ok := c.get(k)
		open := !r.socket.Closed && r.socket.Idle > 0
		switch {
		case !c.listed && r.socket.Idle > syncDelay: // the kernel may have it, and would stop counting it as SYN_RECV
			if open && r.list.Sees(r.Virtual) {
				c.setState(r.Entry, established)
			}
		case !ok && r.socket.Closed:
			c.setState(r.Entry, halfClosed)
		case !ok:
			c.setState(r.Entry, opening)
		case !open || own.State == established && !own.staleFor(&r.Entry):
		case own.Destination == r.Destination && (own.mayBeOpen() || own.Last.Before(r.list.Asked)):
			c.setState(r.Entry, established)
		case own.Destination != r.Destination && own.Last.Before(r.Last): // an earlier connection from that port
			c.setState(r.Entry, established)
		}
	}
}

// endLocalOfOthers closes the connections of other hosts to themselves, whose end a failed director may not have sent.
func (c *comparison) endLocalOfOthers() {
	for e := range c.established {
		client := e.Client.Addr()
		if c.Holds(e.Virtual.Addr()) && WithItself(client, e.Virtual.Addr(), e.Destination.Addr()) && !c.local(client) {
			c.setState(e, reset)
		}
	}
}
