package directreturn

import (
	"encoding/binary"
	"iter"
	"net/netip"
	"time"
)

// Kind is the type of a message. Receivers ignore unknown kinds.
type Kind uint8

// Kinds of messages. The agent on the distributor's host uses the same ones with the server's agent.
const (
	// Hello starts a session, and is repeated after a change. Data is the JSON of a [Distributor].
	Hello Kind = iota + 1
	// Offer comes with the downstream and the upstream socket. Received is the number of bytes that were read from the client. Sent
	// bytes will precede them. Data is a note of at most [MaxNote] bytes.
	Offer
	// Answer is the reply to Offer and Release. Without a reason, the distributor may commit.
	Answer
	// Query requests a report. The reply for an unknown connection is Broken.
	Query
	// Release withdraws an offer, or resets a connection that has not ended.
	Release
	// Adopt passes a connection of an earlier process to a distributor, with its note.
	Adopt
	// Progress, Closed and Broken report the bytes that the server has received and sent. After Closed, the client knows of the end.
	// Between agents, they have the reason [RepliesLost] while the client has acknowledged none of the sent bytes. For a
	// distributor, they have it once that has lasted for seconds.
	Progress
	Closed
	Broken
)

// IsReport reports whether messages of the kind have the bytes of a connection.
func (k Kind) IsReport() bool { return k == Progress || k == Closed || k == Broken }

// MaxNote limits the note that a distributor leaves for its successors.
const MaxNote = 480

// Message is about one connection.
type Message struct {
	Kind           Kind
	Reason         Reason
	ID             uint64 // random; chosen by the distributor
	Received, Sent uint64
	Timeout        time.Duration // of an idle connection, in an offer
	Data           []byte
}

// Distributor describes a distributor to its agent.
type Distributor struct {
	Name    string       `json:"name"`    // the same for all of its processes
	Servers []netip.Addr `json:"servers"` // of pools with direct return; at most [MaxServers]
}

// MaxServers keeps the list of servers within the limits of a packet and of a gossip record.
const MaxServers = 1024

// Layout: kind 1 | reason 1 | length of the data 2 | ID 8 | received 8 | sent 8 | timeout 8 | data. A packet has one or more messages.
const headerSize = 36

func (m *Message) append(b []byte) []byte {
	b = binary.BigEndian.AppendUint16(append(b, byte(m.Kind), byte(m.Reason)), uint16(len(m.Data)))
	for _, n := range [...]uint64{m.ID, m.Received, m.Sent, uint64(m.Timeout)} {
		b = binary.BigEndian.AppendUint64(b, n)
	}
	return append(b, m.Data...)
}

// Pack yields packets of at most limit bytes, each with the number of its messages. A packet is valid until the next one.
func Pack(list []Message, limit int) iter.Seq2[[]byte, int] {
	return func(yield func([]byte, int) bool) {
		b, n := make([]byte, 0, 256), 0
		for i := range list {
			if n > 0 && len(b)+headerSize+len(list[i].Data) > limit {
				if !yield(b, n) {
					return
				}
				b, n = b[:0], 0
			}
			b, n = list[i].append(b), n+1
		}
		if n > 0 {
			yield(b, n)
		}
	}
}

// Unpack returns the complete messages of a packet. Their data refers to b.
func Unpack(b []byte) (list []Message) {
	for len(b) >= headerSize {
		end := headerSize + int(binary.BigEndian.Uint16(b[2:]))
		if end > len(b) {
			break
		}
		number := func(i int) uint64 { return binary.BigEndian.Uint64(b[4+8*i:]) }
		list = append(list, Message{Kind(b[0]), min(Reason(b[1]), Unknown), number(0), number(1), number(2), time.Duration(number(3)),
			b[headerSize:end]})
		b = b[end:]
	}
	return list
}
