package kernel

import (
	"encoding/binary"
	"testing"

	"golang.org/x/sys/unix"
)

// Notifications only report valid addresses, and a truncated one is reported as lost.
func FuzzNotification(f *testing.F) {
	attribute := func(typ uint16, value string) []byte {
		b := binary.NativeEndian.AppendUint16(nil, uint16(unix.SizeofRtAttr+len(value)))
		return append(binary.NativeEndian.AppendUint16(b, typ), value...)
	}
	f.Add(uint16(unix.RTM_DELADDR), append(make([]byte, unix.SizeofIfAddrmsg), attribute(unix.IFA_LOCAL, "\x0a\x00\x00\x64")...))
	f.Add(uint16(unix.RTM_NEWLINK), append(make([]byte, unix.SizeofIfInfomsg), attribute(unix.IFLA_IFNAME, "eth0\x00")...))
	f.Fuzz(func(t *testing.T, typ uint16, payload []byte) {
		w := &watcher{links: make(map[int32]linkState)}
		w.parse(payload) // as a datagram with arbitrary headers
		b := make([]byte, unix.NLMSG_HDRLEN)
		binary.NativeEndian.PutUint32(b, uint32(len(b)+len(payload)))
		binary.NativeEndian.PutUint16(b[4:], typ)
		b = append(b, payload...)
		c := w.parse(b)
		if c.Lost || len(c.Removed) > 1 || len(c.Removed) == 1 && !c.Removed[0].Addr.IsValid() {
			t.Errorf("%x is read as %+v", b, c)
		}
		if len(payload) > 0 && !w.parse(b[:len(b)-1]).Lost {
			t.Errorf("%x without its last byte is not reported as lost", b)
		}
	})
}
