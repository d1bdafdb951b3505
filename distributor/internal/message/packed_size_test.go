package message

import "testing"

func TestPackedSizeSuffices(t *testing.T) {
	r := Request{Method: Bytes("GET"), Target: Bytes("/a"), Host: Bytes("example.com")}
	for _, f := range []Field{{Name: Bytes("A"), Value: Bytes("b"), Line: Bytes("A:b\r\n")}, {Name: Bytes("C"), Value: Bytes("d")}, {}} {
		if got, limit := len(r.Pack(nil)), r.PackedSize(); got > limit {
			t.Errorf("%d fields take %d bytes, but PackedSize is %d", len(r.Fields), got, limit)
		}
		r.Fields = append(r.Fields, f)
	}
}
