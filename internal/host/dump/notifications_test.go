package dump

import (
	"encoding/binary"
	"os"
	"testing"

	"golang.org/x/sys/unix"
)

func TestDrainReportsTruncatedMessages(t *testing.T) {
	message := func(size uint32) []byte {
		return append(binary.NativeEndian.AppendUint32(nil, size), make([]byte, 16)...)
	}
	for _, tc := range []struct {
		name      string
		datagrams [][]byte
		received  int
		complete  bool
	}{
		{"none", nil, 0, true},
		{"two", [][]byte{message(20), message(20)}, 2, true},
		{"the first is truncated", [][]byte{message(24), message(20)}, 1, false},
	} {
		t.Run(tc.name, func(t *testing.T) {
			pair, err := unix.Socketpair(unix.AF_UNIX, unix.SOCK_DGRAM|unix.SOCK_NONBLOCK|unix.SOCK_CLOEXEC, 0)
			if err != nil {
				t.Fatal(err)
			}
			n, kernel := &Notifications{pair[0]}, os.NewFile(uintptr(pair[1]), "kernel")
			defer n.Close()
			defer kernel.Close()
			for _, b := range tc.datagrams {
				if _, err := kernel.Write(b); err != nil {
					t.Fatal(err)
				}
			}
			received := 0
			complete := n.Drain(func(uint16, []byte) { received++ })
			if received != tc.received || complete != tc.complete {
				t.Errorf("received %d, complete %t; want %d, %t", received, complete, tc.received, tc.complete)
			}
		})
	}
}
