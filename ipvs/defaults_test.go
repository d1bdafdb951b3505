package ipvs

import (
	"bytes"
	"testing"
)

func TestMissingFamilyAndNetmaskAreDerived(t *testing.T) {
	for k, mask := range map[Key]uint32{key(TCP, "192.0.2.10:80"): 0, key(TCP, "[2001:db8::10]:80"): 128, mark(7, IPv4): 0} {
		c := NewService(Service{Key: k, Scheduler: "rr"})
		want := appendCommand(nil, Verbatim(c, mask), fakeFamily, 0, 1)
		c.Service.Family = 0
		if got := appendCommand(nil, c, fakeFamily, 0, 1); c.Check() != nil || !bytes.Equal(got, want) {
			t.Errorf("%s: %v; got %x, want %x", k, c.Check(), got, want)
		}
	}
}
