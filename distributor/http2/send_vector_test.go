package http2

import (
	"bytes"
	"math/rand/v2"
	"testing"
)

func TestSendVectorWritesTheSameFramesAsSend(t *testing.T) {
	body := make([]byte, 3*maxFrame+100)
	_, _ = rand.NewChaCha8([32]byte{}).Read(body)
	for _, window := range []int64{-1, 0, 1, maxFrame, maxFrame + 1, int64(len(body)), 1 << 20} {
		for _, end := range []bool{false, true} {
			open := func() (*Conn, *Stream) {
				c := NewClient()
				s := c.Open(nil)
				s.window = window
				c.Field(":method", "POST")
				c.SendHeaders(s, false)
				return c, s
			}
			copying, first := open()
			want := copying.Send(first, body, end)
			c, s := open()
			vector, sent := c.SendVector(nil, s, body, end)
			if got := append(bytes.Join(vector, nil), c.Out...); sent != want || !bytes.Equal(got, copying.Out) {
				t.Errorf("window %d, end %t: got %d bytes in %d of frames, want %d in %d", window, end, sent, len(got), want, len(copying.Out))
			}
			if ended := end && sent == len(body); s.LocalEnded() != ended || s.window != window-int64(sent) {
				t.Errorf("window %d, end %t: after %d bytes, ended is %t and the window is %d", window, end, sent, s.LocalEnded(), s.window)
			}
		}
	}
}
