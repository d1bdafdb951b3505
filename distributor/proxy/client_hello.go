package proxy

import (
	"crypto/x509"
	"errors"
	"slices"

	"golang.org/x/crypto/cryptobyte"
)

// hello has the parts of a ClientHello that routes can match.
type hello struct {
	name        []byte
	protocols   []string
	certificate *x509.Certificate // verified client certificate; nil: none

	// The result of a handshake that the distributor has completed:
	version   uint16
	requested bool                  // the client was asked for a certificate
	chains    [][]*x509.Certificate // that have verified it
}

// Protocol implements [route.ALPN].
func (h *hello) Protocol(n int) ([]byte, bool) {
	if n >= len(h.protocols) {
		return nil, false
	}
	return []byte(h.protocols[n]), true
}

// maxHello is the size limit of a ClientHello with its record headers. crypto/tls has the same limit.
const maxHello = 64 << 10

var errPartialHello = errors.New("incomplete ClientHello")

// helloEnd returns the end of the TLS records that contain the ClientHello at the beginning of b (RFC 8446, sections 4 and 5.1), or 0 if it
// is incomplete. This is cheaper than parsing the ClientHello again after each received segment.
func helloEnd(b []byte) (int, error) {
	var head [4]byte // of the handshake message: type and 24-bit length
	for at, have := 0, 0; at < len(b); {
		if b[at] != 22 {
			return 0, errors.New("not a TLS handshake")
		}
		if len(b) < at+5 {
			break
		}
		size := int(b[at+3])<<8 + int(b[at+4])
		if len(b) < at+5+size {
			break
		}
		if have < len(head) {
			copy(head[have:], b[at+5:at+5+size])
		}
		at, have = at+5+size, have+size
		if have > 0 && head[0] != 1 {
			return 0, errors.New("the TLS handshake does not begin with a ClientHello")
		}
		if have >= len(head) && have-len(head) >= int(head[1])<<16+int(head[2])<<8+int(head[3]) {
			return at, nil
		}
	}
	return 0, errPartialHello
}

// readHello parses the ClientHello at the beginning of b (RFC 8446, section 4.1.2). It may span several records. crypto/tls would need a
// seventh of the distributor's time for a short connection; a fuzz test compares the results.
func readHello(b []byte) (*hello, error) {
	const versionAndRandom, serverName, alpn = 2 + 32, 0, 16
	end, err := helloEnd(b)
	if err != nil {
		return nil, err
	}
	var message, body, skipped, extensions cryptobyte.String
	for records := cryptobyte.String(b[:end]); records.Skip(3) && records.ReadUint16LengthPrefixed(&body); {
		if message == nil {
			message = slices.Clip(body) // so that appending copies it
		} else {
			message = append(message, body...)
		}
	}
	ok := message.Skip(1) && message.ReadUint24LengthPrefixed(&body) && body.Skip(versionAndRandom) &&
		body.ReadUint8LengthPrefixed(&skipped) && body.ReadUint16LengthPrefixed(&skipped) && body.ReadUint8LengthPrefixed(&skipped) &&
		(body.Empty() || body.ReadUint16LengthPrefixed(&extensions) && body.Empty())
	h := new(hello)
	var seen [alpn + 1]bool // a server must not be able to read another name than the routes
	for ok && !extensions.Empty() {
		var kind uint16
		var data, list cryptobyte.String
		ok = extensions.ReadUint16(&kind) && extensions.ReadUint16LengthPrefixed(&data)
		if !ok || kind != serverName && kind != alpn {
			continue
		}
		ok = !seen[kind] && data.ReadUint16LengthPrefixed(&list) && data.Empty() && !list.Empty() &&
			(kind == serverName && h.readName(list) || kind == alpn && h.readProtocols(list))
		seen[kind] = true
	}
	if !ok {
		return nil, errors.New("the ClientHello is malformed")
	}
	return h, nil
}

// readName reads a ServerNameList, which has at most one host name, without a final dot (RFC 6066, section 3).
func (h *hello) readName(list cryptobyte.String) bool {
	for !list.Empty() {
		var kind uint8
		var name cryptobyte.String
		switch {
		case !list.ReadUint8(&kind) || !list.ReadUint16LengthPrefixed(&name) || name.Empty():
			return false
		case kind != 0:
		case h.name != nil || name[len(name)-1] == '.':
			return false
		default:
			h.name = slices.Clone(name)
		}
	}
	return true
}

// readProtocols reads a ProtocolNameList (RFC 7301, section 3.1).
func (h *hello) readProtocols(list cryptobyte.String) bool {
	for !list.Empty() {
		var name cryptobyte.String
		if !list.ReadUint8LengthPrefixed(&name) || name.Empty() {
			return false
		}
		h.protocols = append(h.protocols, string(name))
	}
	return true
}
