package proxy

import "github.com/drover-lb/drover/distributor/http2"

// minVectored is the size from which a piece of a body is encrypted at once, instead of being collected with the other frames of the turn.
const minVectored = 4 << 10

// sendData sends as much of b as the windows allow, and returns the number of bytes.
func (p *http2Conn) sendData(s *http2.Stream, b []byte, end bool) int {
	if len(b) < minVectored || !p.conn.Encrypted() {
		return p.core.Send(s, b, end)
	}
	var space [2 * maxQuantum / (16 << 10)][]byte // a header and a payload for each frame
	vector, sent := p.core.SendVector(space[:0], s, b, end)
	if len(vector) > 0 {
		p.conn.WriteVector(vector)
	}
	return sent
}
