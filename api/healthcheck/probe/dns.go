package probe

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"strings"
	"time"

	"golang.org/x/net/dns/dnsmessage"
)

// maxDatagram is the maximum size of a datagram.
const maxDatagram = 64 << 10

var recordTypes = map[string]dnsmessage.Type{
	"SOA": dnsmessage.TypeSOA, "NS": dnsmessage.TypeNS, "A": dnsmessage.TypeA, "AAAA": dnsmessage.TypeAAAA, "MX": dnsmessage.TypeMX,
	"TXT": dnsmessage.TypeTXT, "SRV": dnsmessage.TypeSRV, "CNAME": dnsmessage.TypeCNAME, "PTR": dnsmessage.TypePTR,
}

// dns queries a name server over UDP or TCP (RFC 1035).
func (w *wire) dns(ctx context.Context) error {
	c := &w.target.Check
	name, err := dnsmessage.NewName(c.Name)
	if err != nil {
		return err
	}
	question := dnsmessage.Question{Name: name, Type: recordTypes[c.Record], Class: dnsmessage.ClassINET}
	query := dnsmessage.Message{Header: dnsmessage.Header{ID: uint16(rand.Uint32()), RecursionDesired: true}, Questions: []dnsmessage.Question{question}}
	b, err := query.Pack()
	if err != nil {
		return err
	}
	if c.OverTCP() {
		return w.dnsOverTCP(ctx, b, &query)
	}
	return w.datagram(ctx, b, func(answer []byte) (bool, error) { return dnsAnswer(answer, &query) })
}

// dnsOverTCP sends a packed query, and reads one response. Each message is preceded by its length (RFC 1035, section 4.2.2).
func (w *wire) dnsOverTCP(ctx context.Context, packed []byte, query *dnsmessage.Message) error {
	c, err := w.dial(ctx, "tcp")
	if err != nil {
		return err
	}
	defer func() { _ = c.Close() }()
	stop := context.AfterFunc(ctx, func() { _ = c.SetDeadline(time.Unix(1, 0)) })
	defer stop()
	if _, err := c.Write(append(binary.BigEndian.AppendUint16(nil, uint16(len(packed))), packed...)); err != nil {
		return err
	}
	var length uint16
	if err := binary.Read(c, binary.BigEndian, &length); err != nil {
		return err
	}
	response := make([]byte, length)
	if _, err := io.ReadFull(c, response); err != nil {
		return err
	}
	if ours, err := dnsAnswer(response, query); ours {
		return err
	}
	return errors.New("the response does not belong to the DNS query")
}

// dnsAnswer reports whether a datagram is the reply to a query, and returns the error in that reply.
func dnsAnswer(b []byte, query *dnsmessage.Message) (ours bool, err error) {
	var p dnsmessage.Parser
	h, err := p.Start(b)
	if err != nil || !h.Response || h.ID != query.ID {
		return false, nil
	}
	q, err := p.Question()
	if err != nil || q.Type != query.Questions[0].Type || !strings.EqualFold(q.Name.String(), query.Questions[0].Name.String()) {
		return false, nil
	}
	if h.RCode != dnsmessage.RCodeSuccess {
		return true, fmt.Errorf("%s for %s", strings.TrimPrefix(h.RCode.String(), "RCode"), q.Name)
	}
	return true, nil
}
