//test:essential

package handshake

import (
	"testing"
	"time"
)

func TestRequestWithoutAcknowledgedReply(t *testing.T) {
	for _, tt := range []struct {
		name  string
		end   uint32
		after int // scans
		fails bool
	}{
		{"the client gives up", flagFIN, 2, true},
		{"the client aborts", flagRST, 2, true},
		{"a health check aborts at once", flagRST, 0, false},
		{"the reply arrives after the client has closed", flagFIN | flagRST, 2, false},
	} {
		t.Run(tt.name, func(t *testing.T) {
			s := slot{flags: flagACK | flagPSH, syns: 1}
			var p progress
			var out []Outcome
			for scan, done := 0, false; !done; scan++ {
				if scan == tt.after {
					s.flags |= tt.end
				}
				out, done = p.step(&s, time.Unix(1, 0), out)
			}
			if last := out[len(out)-1]; last.OK == tt.fails {
				t.Errorf("got %+v", out)
			}
		})
	}
}
