package udpsockets

import (
	"errors"
	"net"
	"net/netip"
	"os"
	"slices"
	"testing"
	"time"
)

func TestLookupAndListingsAgree(t *testing.T) {
	for address, file := range map[string]string{"127.0.0.1:0": "udp", "[::1]:0": "udp6"} {
		t.Run(file, func(t *testing.T) {
			conn, err := net.ListenUDP("udp", net.UDPAddrFromAddrPort(netip.MustParseAddrPort(address)))
			if err != nil {
				t.Skip(err)
			}
			defer conn.Close()
			at := conn.LocalAddr().(*net.UDPAddr).AddrPort()
			table, err := Open(at)
			proc, procErr := os.Open("/proc/net/" + file)
			if err := errors.Join(err, procErr, conn.SetReadBuffer(1)); err != nil {
				t.Fatal(err)
			}
			defer table.Close()
			defer proc.Close()
			for range 20 {
				_, _ = conn.WriteToUDPAddrPort(make([]byte, 1000), at)
			}
			for began := time.Now(); ; time.Sleep(time.Millisecond) { // a busy kernel delivers them later
				got, all, want := table.Receiver(0), table.All(), (&Table{at: at, proc: proc}).Receiver(0)
				if got == want && slices.Equal(all, []Socket{want}) && min(got.Inode, got.Backlog, got.Dropped) > 0 {
					break
				}
				if time.Since(began) > 20*time.Second {
					t.Fatalf("lookup %+v, listing %+v, /proc %+v", got, all, want)
				}
			}
			conn.Close()
			if got := table.Receiver(0); got.Dropped != 0 {
				t.Errorf("after it was closed: %+v", got)
			}
		})
	}
}
