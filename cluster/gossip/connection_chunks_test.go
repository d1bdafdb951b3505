package gossip

import (
	"net/netip"
	"reflect"
	"testing"
)

var (
	four, six   = netip.MustParseAddrPort("198.51.100.7:65535"), netip.MustParseAddrPort("[2001:db8::7]:0")
	someSockets = Recalled{Connections: []Connection{{four, four, true, 1 << 40}}, Translated: []Connection{{six, six, false, 0}},
		More: 1, Ports: []uint16{80}}
	someEntries = TableResponse{Entries: []TableEntry{{6, four, four, six, "ESTABLISHED", -900, true},
		{0, six, six, six, "ASSURED", 7, false}},
		HeldMS: map[string]int64{"default": 0}, Inexact: true}
)

type chunked interface {
	Chunk() []byte
	SetChunk([]byte) error
}

func TestConnectionChunks(t *testing.T) {
	for want, got := range map[chunked]chunked{&someSockets: new(Recalled), &someEntries: new(TableResponse)} {
		b := want.Chunk()
		if err := got.SetChunk(b); err != nil || !reflect.DeepEqual(got, want) {
			t.Errorf("%q: got %+v, %v", b, got, err)
		}
		if got.SetChunk(b[:len(b)-1]) == nil {
			t.Errorf("%q is accepted without its last byte", b)
		}
	}
}

func FuzzConnectionChunks(f *testing.F) {
	f.Add(someSockets.Chunk())
	f.Add(someEntries.Chunk())
	f.Fuzz(func(t *testing.T, b []byte) {
		for _, x := range []chunked{new(Recalled), new(TableResponse)} {
			if x.SetChunk(b) != nil {
				continue
			}
			if again := x.Chunk(); x.SetChunk(again) == nil && string(x.Chunk()) != string(again) {
				t.Errorf("%q changes when it is decoded", again)
			}
		}
	})
}
