package pod

import (
	"context"
	"errors"
	"net"
	"net/netip"
	"testing"
)

// testBeacon returns a beacon on loopback, whose broadcasts reach one address.
func testBeacon(t *testing.T, generation int64, everyone netip.AddrPort) *beacon {
	conn, err := net.ListenUDP("udp", &net.UDPAddr{IP: net.IPv4(127, 0, 0, 1)})
	if err != nil {
		t.Fatal(err)
	}
	b := newBeacon(conn, everyone, []byte("key"), &launch{DataDir: "a", Generation: generation})
	t.Cleanup(b.close)
	return b
}

func TestOnlyALaterGenerationSupersedes(t *testing.T) {
	b, key := testBeacon(t, 5, netip.AddrPort{}), []byte("key")
	b.watch(func() {})
	for _, message := range [][]byte{nil, sign(key, "a", 5), sign(key, "b", 4), sign([]byte("other"), "a", 6), sign(key, "a", 6)[:9]} {
		if b.accept(message) != nil || b.isSuperseded() {
			t.Fatalf("%x is accepted", message)
		}
	}
}

func TestPodWithoutTheRecordAsksForALaterGeneration(t *testing.T) {
	later := testBeacon(t, 6, netip.AddrPort{})
	s := &supervisor{beacon: testBeacon(t, 5, netip.MustParseAddrPort(later.conn.LocalAddr().String()))}
	ctx, interrupt := context.WithCancel(t.Context())
	defer interrupt()
	s.watchBeacon(interrupt)
	s.beacon.accept(sign([]byte("key"), "a", 6))
	if s.beacon.query() != nil || s.beacon.isSuperseded() {
		t.Fatal("a pod that follows the record uses its beacon")
	}
	s.recordErr = errors.New("timeout")
	s.watchBeacon(interrupt)
	<-ctx.Done()
	if !s.beacon.isSuperseded() {
		t.Error("the pass is interrupted, but the director is not superseded")
	}
	s.recordErr = nil
	s.watchBeacon(interrupt)
	if s.beacon.isSuperseded() {
		t.Error("the reply still counts although the pod has read the record since")
	}
}
