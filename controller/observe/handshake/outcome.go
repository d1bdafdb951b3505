package handshake

import (
	"encoding/binary"
	"net/netip"
	"time"
)

// Stage is a step of a connection that can succeed or fail.
type Stage uint8

const (
	// Connect succeeds if the client acknowledges the server's SYN. It fails if that has not happened after three scans.
	Connect Stage = iota
	// Reply succeeds if the client acknowledges data. It fails if the client has sent data, and closes without acknowledging any.
	Reply
	// Stages is the number of stages.
	Stages
)

// Outcome is the result of one stage of a connection.
type Outcome struct {
	Client, VIP netip.AddrPort
	Start       time.Time // of the first scan after the SYN
	Stage       Stage
	OK          bool
	Repeated    bool // the client has retransmitted its SYN, as forged ones do not
}

// Times in scans. Counting scans instead of seconds keeps a stall of the whole host from failing the connections in progress.
const (
	// connectScans is the time for a handshake. It is also the minimum time for which a slot stays in use, which limits the rate of outcomes.
	connectScans = 3
	// idleScans is the time for the first data in either direction.
	idleScans = 10
	// replyScans is the time for a reply. A client that waits longer has no outcome.
	replyScans = 35
	// halfCloseScans is the time for a reply after the client's FIN, which may only have ended its request.
	halfCloseScans = 2
)

// progress is what the [Watcher] remembers about a slot.
type progress struct {
	start              time.Time
	scans              int // since start
	closed             int // scans since the client's FIN or RST
	connected, decided bool
}

// step evaluates a slot in one scan, appends the new outcomes, and reports whether the slot can be freed.
func (p *progress) step(s *slot, now time.Time, out []Outcome) (_ []Outcome, done bool) {
	if p.start.IsZero() {
		p.start = now
	} else {
		p.scans++
	}
	if !p.connected && s.flags&flagACK != 0 {
		p.connected = true
		out = append(out, s.outcome(p.start, Connect, true))
	}
	if !p.connected {
		done = p.scans >= connectScans
		if done && s.flags&flagRST == 0 { // a reset shows that a reply has arrived, for example at a scanner
			out = append(out, s.outcome(p.start, Connect, false))
		}
		return out, done
	}
	if !p.decided {
		out = p.stepReply(s, out)
	}
	return out, p.decided && p.scans >= connectScans
}

func (p *progress) stepReply(s *slot, out []Outcome) []Outcome {
	acknowledged := int32(binary.BigEndian.Uint32(s.lastAck[:]) - binary.BigEndian.Uint32(s.firstAck[:]))
	sent := s.flags&flagPSH != 0
	if s.flags&(flagFIN|flagRST) != 0 {
		p.closed++
	}
	switch {
	case acknowledged > 1 || acknowledged < -1: // 1 may be the server's FIN, and segments may be reordered
		p.decided = true
		return append(out, s.outcome(p.start, Reply, true))
	case p.closed > halfCloseScans:
		p.decided = true
		if sent && !p.leftEarly(s, acknowledged) {
			return append(out, s.outcome(p.start, Reply, false))
		}
	case p.closed == 0:
		p.decided = p.scans >= replyScans || !sent && p.scans >= idleScans
	}
	return out
}

// leftEarly reports whether a client that has closed did not wait for a reply. Either it has reset a reply that arrived after its FIN, or
// it had aborted at the first scan, like a health check that only sends a PROXY header.
func (p *progress) leftEarly(s *slot, acknowledged int32) bool {
	return s.flags&flagRST != 0 && (s.flags&flagFIN != 0 || p.closed > p.scans && acknowledged == 0)
}

func (s *slot) outcome(start time.Time, stage Stage, ok bool) Outcome {
	return Outcome{Start: start, Stage: stage, OK: ok, Repeated: s.syns > 1,
		Client: netip.AddrPortFrom(netip.AddrFrom16(s.client).Unmap(), binary.BigEndian.Uint16(s.ports[:])),
		VIP:    netip.AddrPortFrom(netip.AddrFrom16(s.vip).Unmap(), binary.BigEndian.Uint16(s.ports[2:]))}
}
