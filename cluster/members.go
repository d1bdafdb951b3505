package cluster

import (
	"cmp"
	"encoding/binary"
	"errors"
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/hashicorp/memberlist"
)

// State is the state of a member.
type State uint8

const (
	Alive  State = iota + 1
	Left         // it left the cluster gracefully
	Failed       // it does not respond, or only its records are known
)

func (s State) String() string {
	switch s {
	case Alive:
		return "alive"
	case Left:
		return "left"
	case Failed:
		return "failed"
	}
	return "state " + strconv.Itoa(int(s))
}

// Member describes a node of the cluster, as seen by this node.
type Member struct {
	Name    string
	Role    Role
	Address netip.AddrPort
	State   State
	Since   time.Time // of State
	Version string    // of the product
	Meta    []byte    // must not be modified
	Start   uint64    // identifies the start of the node; later starts have larger values unless the node's clock goes back
}

// Conflict describes a second node that uses the name of another one. All other nodes keep the first. Every node that exchanges state with
// the second detects the conflict, and so does the second itself. The first may not notice it, because the second regards the first as
// itself.
type Conflict struct {
	Name        string
	First       netip.AddrPort
	Second      netip.AddrPort
	Last        time.Time // when it was last detected
	Times       int
	secondStart uint64
	// Muted is set on the second node itself: it sends nothing while the conflict lasts.
	Muted bool
}

func (c *Conflict) String() string {
	return fmt.Sprintf("the name %q of %s is also used by %s", c.Name, c.First, c.Second)
}

const maxConflicts = 64 // remembered conflicts

// Node metadata in memberlist: format 1 | role 1 | start 8 | length 1, version | meta to the end.
const metaFormat = 1

type nodeMeta struct {
	role    Role
	start   uint64
	version string
	meta    []byte
}

func (m *nodeMeta) encode() []byte {
	b := binary.BigEndian.AppendUint64([]byte{metaFormat, byte(m.role)}, m.start)
	return append(appendName(b, m.version), m.meta...)
}

func decodeMeta(b []byte) (m nodeMeta, err error) {
	r := reader{b: b}
	if f := r.byte(); f != metaFormat {
		return m, fmt.Errorf("metadata of unknown format %d", f)
	}
	m.role, m.start = Role(r.byte()), r.uint64()
	m.version = string(r.take(int(r.byte())))
	m.meta = slices.Clone(r.b)
	switch {
	case r.err != nil:
		return nodeMeta{}, r.err
	case m.role < Director || m.role > Witness:
		return nodeMeta{}, fmt.Errorf("role (%d) must be %d to %d", m.role, Director, Witness)
	case len(m.version) > MaxVersion:
		return nodeMeta{}, fmt.Errorf("version has %d bytes, which exceeds the limit of %d", len(m.version), MaxVersion)
	case len(m.meta) > MaxMeta:
		return nodeMeta{}, fmt.Errorf("meta has %d bytes, which exceeds the limit of %d", len(m.meta), MaxMeta)
	}
	return m, nil
}

func addressOf(n *memberlist.Node) netip.AddrPort {
	a, _ := netip.AddrFromSlice(n.Addr)
	return netip.AddrPortFrom(a.Unmap(), n.Port)
}

// gossip implements the callbacks of memberlist. memberlist calls them with its lock held, so they must not block or call memberlist.
type gossip struct{ n *Node }

var (
	_ memberlist.Delegate         = gossip{}
	_ memberlist.EventDelegate    = gossip{}
	_ memberlist.AliveDelegate    = gossip{}
	_ memberlist.ConflictDelegate = gossip{}
)

// NotifyAlive rejects nodes with invalid properties.
func (g gossip) NotifyAlive(p *memberlist.Node) error {
	if !ValidName(p.Name) {
		return fmt.Errorf("the name %q must be %s", p.Name, NameRule)
	}
	if !addressOf(p).IsValid() {
		return errors.New("it has no valid address")
	}
	if ignore := g.n.opt.Ignore; ignore != nil && ignore(p.Name) {
		return errors.New("it must be ignored")
	}
	meta, err := decodeMeta(p.Meta)
	if err == nil && p.Name == g.n.opt.Name {
		g.n.ownNameSeen(addressOf(p), meta.start)
	}
	return err
}

func (g gossip) NotifyJoin(p *memberlist.Node)   { g.n.memberSeen(p, Alive) }
func (g gossip) NotifyUpdate(p *memberlist.Node) { g.n.memberSeen(p, Alive) }
func (g gossip) NotifyLeave(p *memberlist.Node)  { g.n.memberSeen(p, Failed) }

func (n *Node) memberSeen(p *memberlist.Node, state State) {
	if p.Name == n.opt.Name && state != Alive {
		return // memberlist also notifies the node that leaves
	}
	meta, err := decodeMeta(p.Meta)
	if err != nil {
		return
	}
	now := n.opt.now()
	m := Member{
		Name: p.Name, Role: meta.role, Address: addressOf(p), State: state, Since: now,
		Version: meta.version, Meta: meta.meta, Start: meta.start,
	}
	n.mu.Lock()
	old, known := n.members[m.Name]
	if known && (old.State == Alive) == (state == Alive) && old.Start == m.Start {
		m.Since = old.Since
	}
	if known {
		n.tallyLocked(old, -1)
	}
	n.members[m.Name] = &m
	n.memberChanges++
	if state == Alive {
		delete(n.gone, m.Name)
		delete(n.forgotten, m.Name)
	} else {
		n.gone[m.Name] = now
	}
	n.classifyLocked(&m)
	n.tallyLocked(&m, 1)
	n.countedLocked()
	news := !known || old.State != m.State || old.Start != m.Start
	if news { // Record.State depends on the member
		n.onRecords.notifyOf(func(key string) bool { _, ok := n.records.m[recordID{m.Name, key}]; return ok })
	}
	n.mu.Unlock()
	if news {
		role := m.Role.String()
		if n.opt.RoleName != nil {
			role = n.opt.RoleName(&m)
		}
		n.log.Info("member", "name", m.Name, "state", m.State.String(), "address", m.Address, "role", role)
	}
	n.onMembers.notify()
}

// classifyLocked determines whether a member that is no longer alive has left or failed.
func (n *Node) classifyLocked(m *Member) {
	if m.State == Alive {
		return
	}
	n.memberChanges++
	m.State = Failed
	e := n.records.m[recordID{m.Name, leavingKey}]
	if !e.removed && len(e.value) == 8 && binary.BigEndian.Uint64(e.value) == m.Start {
		m.State = Left
	}
}

// countLocked recounts the members.
func (n *Node) countLocked() {
	n.states, n.directors = [Failed + 1]int{}, 0
	for _, m := range n.members {
		n.tallyLocked(m, 1)
	}
	n.countedLocked()
}

// tallyLocked adds a member to the counts, or subtracts it.
func (n *Node) tallyLocked(m *Member, by int) {
	n.states[m.State] += by
	if m.State == Alive && m.Role == Director && m.Name != n.opt.Name {
		n.directors += by
	}
}

func (n *Node) countedLocked() {
	n.alive.Store(int64(max(n.states[Alive], 1)))
	for s := Alive; s <= Failed; s++ {
		n.metrics.members.WithLabelValues(s.String()).Set(float64(n.states[s]))
	}
}

// Members returns the members by name, including this node and those that failed or left recently.
func (n *Node) Members() []Member {
	n.mu.Lock()
	defer n.mu.Unlock()
	out := make([]Member, 0, len(n.members))
	names := slices.AppendSeq(make([]string, 0, len(n.members)), maps.Keys(n.members))
	slices.Sort(names)
	for _, name := range names {
		out = append(out, *n.members[name])
	}
	return out
}

// Member returns a member by name.
func (n *Node) Member(name string) (Member, bool) {
	n.mu.Lock()
	defer n.mu.Unlock()
	m, ok := n.members[name]
	if !ok {
		return Member{}, false
	}
	return *m, true
}

// Size returns the number of live nodes, including this one.
func (n *Node) Size() int { return int(n.alive.Load()) }

// WatchMembers returns a channel of capacity one that receives a value initially, and each time Members or Conflicts may have changed. The
// function stops the notifications.
func (n *Node) WatchMembers() (<-chan struct{}, func()) { return n.onMembers.add() }

// NotifyConflict is called when a node announces itself with the name of another live node.
func (g gossip) NotifyConflict(existing, other *memberlist.Node) {
	n := g.n
	now := n.opt.now()
	meta, err := decodeMeta(other.Meta)
	if err != nil {
		return
	}
	first, second := addressOf(existing), addressOf(other)
	secondStart, muted := meta.start, false
	n.metrics.conflicts.Inc()
	n.mu.Lock()
	if existing.Name == n.opt.Name {
		if n.yieldsLocked(first, second, meta.start) {
			first, second, secondStart, muted = second, first, n.start, true
			n.mutedUntil = now.Add(4 * n.opt.Timing.ReconnectInterval) // join repeats the exchange before that
			clear(n.announcements)                                     // nodes that have not seen the conflict would accept these records
			n.gossiped.Reset()
		}
	} else if m := n.members[existing.Name]; m == nil || m.State != Alive {
		n.mu.Unlock()
		return // a failed member has returned with another address before memberlist allows it
	}
	c := n.conflicts[second]
	fresh := c == nil || c.secondStart != secondStart
	if fresh {
		if len(n.conflicts) >= maxConflicts {
			oldest := slices.MinFunc(slices.Collect(maps.Values(n.conflicts)), func(a, b *Conflict) int { return a.Last.Compare(b.Last) })
			delete(n.conflicts, oldest.Second)
		}
		c = &Conflict{}
		n.conflicts[second] = c
	}
	*c = Conflict{Name: existing.Name, First: first, Second: second, Last: now, Times: c.Times + 1, secondStart: secondStart, Muted: muted}
	n.mu.Unlock()
	if fresh {
		n.log.Error("two nodes have the same name", "name", existing.Name, "first", first, "second", second, "this_is_the_second", muted)
		n.onMembers.notify()
	}
}

// fromCloneLocked reports whether a record comes from a later node with the name of a live member. Such a node sends its records with its
// first exchange, before it learns of the conflict.
func (n *Node) fromCloneLocked(name string, v Version) bool {
	for _, c := range n.conflicts {
		if m := n.members[name]; c.Name == name && c.secondStart == v.Epoch && m != nil && m.State == Alive && m.Start < v.Epoch {
			return true
		}
	}
	return false
}

// Conflicts returns the recent name conflicts, newest first.
func (n *Node) Conflicts() []Conflict {
	n.mu.Lock()
	defer n.mu.Unlock()
	out := make([]Conflict, 0, len(n.conflicts))
	for _, c := range n.conflicts {
		out = append(out, *c)
	}
	slices.SortFunc(out, func(a, b Conflict) int { return cmp.Or(b.Last.Compare(a.Last), strings.Compare(a.Name, b.Name)) })
	return out
}

// muted returns an error if this node must not send because another node had its name first.
func (n *Node) muted() error {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.mutedLocked()
}

func (n *Node) mutedLocked() error {
	if n.opt.now().Before(n.mutedUntil) {
		for _, c := range n.conflicts {
			if c.Muted {
				return fmt.Errorf("%w: %s", ErrNameTaken, c)
			}
		}
		return ErrNameTaken
	}
	return nil
}

// forget removes members that have been gone for a long time, and their records.
func (n *Node) forget() {
	now := n.opt.now()
	n.mu.Lock()
	names := slices.SortedFunc(maps.Keys(n.gone), func(a, b string) int { return n.gone[a].Compare(n.gone[b]) })
	changed := false
	for i, name := range names {
		if n.members[name] != nil && n.applyForgottenLocked(name) { // it was still alive here when it was forgotten
			changed = true
		}
		if now.Sub(n.gone[name]) < n.opt.RememberFor && len(names)-i <= n.opt.Remember && !n.onlyDepartureLocked(name) {
			continue
		}
		// Other nodes, whose clocks differ, may still send its records for a while.
		n.forgotten[name] = forgotten{n.records.forget(name), now.Add(forgottenFor)}
		delete(n.gone, name)
		delete(n.members, name)
		n.memberChanges++
		delete(n.senders, name)
		changed = true
	}
	for name, f := range n.forgotten {
		if now.After(f.until) {
			delete(n.forgotten, name)
		}
	}
	for len(n.forgotten) > n.opt.Remember {
		for name := range n.forgotten {
			delete(n.forgotten, name)
			break
		}
	}
	for at, c := range n.conflicts {
		if now.Sub(c.Last) > max(10*n.opt.Timing.PushPullInterval, time.Minute) {
			delete(n.conflicts, at)
			changed = true
		}
	}
	n.records.expire(now)
	n.metrics.records.Set(float64(len(n.records.m)))
	n.countLocked()
	n.mu.Unlock()
	if changed {
		n.onMembers.notify()
		n.onRecords.notify()
	}
}
