package cluster

import (
	"bytes"
	"crypto/aes"
	"crypto/cipher"
	"encoding/binary"
	"hash/crc32"
)

// Datagrams of [Node.Send] have the wire format of memberlist's user messages, but do not pass through memberlist: it sets up AES for each
// packet, and passes each one through two more goroutines. Heartbeats and leases are most of what an idle director does.
//
//	label header | encryption version 1 | nonce 12 | encrypted: [checksum type 1 | CRC-32 4] user type 1 | envelope | tag 16
//
// Without keys, the plain text follows the label header.
const (
	wireEncryption = 1
	wireUser       = 8
	wireChecksum   = 12
)

// newCiphers returns AES-GCM for each key, with a random nonce before each message.
func newCiphers(keys [][]byte) ([]cipher.AEAD, error) {
	out := make([]cipher.AEAD, len(keys))
	for i, key := range keys {
		block, err := aes.NewCipher(key)
		if err != nil {
			return nil, err
		}
		out[i], err = cipher.NewGCMWithRandomNonce(block)
		if err != nil {
			return nil, err
		}
	}
	return out, nil
}

// packetFormat encodes and decodes the packets of one cluster.
type packetFormat struct {
	label  []byte
	header []byte // with the label; empty without one
	keys   *ring
}

// seal returns the packet for an envelope.
func (f *packetFormat) seal(e *envelope) []byte {
	ciphers := *f.keys.ciphers.Load()
	if len(ciphers) == 0 {
		packet := append(make([]byte, 0, len(f.header)+1+e.size()), f.header...)
		return e.appendTo(append(packet, wireUser))
	}
	packet := make([]byte, 0, len(f.header)+2+e.size()+ciphers[0].Overhead())
	packet = append(append(packet, f.header...), wireEncryption)
	plain := e.appendTo(append(packet[len(packet):], wireUser))
	return packet[:len(packet)+len(ciphers[0].Seal(plain[:0], nil, plain, f.label))]
}

// open returns the encoded envelope of a datagram, which refers to packet or scratch. It returns nil for all other packets, including
// invalid ones.
func (f *packetFormat) open(packet, scratch []byte) []byte {
	b, ok := bytes.CutPrefix(packet, f.header)
	if !ok {
		return nil
	}
	if ciphers := *f.keys.ciphers.Load(); len(ciphers) > 0 {
		b = decrypt(ciphers, b, f.label, scratch)
	}
	if len(b) >= 5 && b[0] == wireChecksum && binary.BigEndian.Uint32(b[1:]) == crc32.ChecksumIEEE(b[5:]) {
		b = b[5:]
	}
	if len(b) < 2 || b[0] != wireUser || msgType(b[1]) != msgDatagram {
		return nil
	}
	return b[1:]
}

// decrypt returns the plain text in scratch; nil if no key fits.
func decrypt(ciphers []cipher.AEAD, b, label, scratch []byte) []byte {
	if len(b) == 0 || b[0] != wireEncryption {
		return nil
	}
	for _, c := range ciphers {
		if plain, err := c.Open(scratch[:0], nil, b[1:], label); err == nil {
			return plain
		}
	}
	return nil
}

// packetFilter reports whether it has consumed a packet, which memberlist then does not get. It neither blocks nor retains the packet.
type packetFilter func(packet []byte) bool

// newDatagramFilter returns the filter that counts all packets, and delivers datagrams. It is not safe for concurrent use.
func (n *Node) newDatagramFilter() packetFilter {
	scratch, received := make([]byte, 2*MaxDatagram), n.metrics.bytes.WithLabelValues("in", "packet")
	return func(packet []byte) bool {
		received.Add(float64(len(packet)))
		message := n.format.open(packet, scratch)
		if message != nil {
			gossip{n}.NotifyMsg(message)
		}
		return message != nil
	}
}
