package director

import (
	"testing"

	"github.com/drover-lb/drover/cluster/gossip"
)

func TestOnlyCommonValuesMustBeEqual(t *testing.T) {
	here := gossip.Spec{Source: "file", Hash: "a", SharedHash: "a", PortableHash: "a"}
	for there, want := range map[gossip.Spec]int{
		{Hash: "b", SharedHash: "a"}:                    0, // release 0.7
		{Hash: "b", SharedHash: "b"}:                    1,
		{Hash: "b", SharedHash: "b", PortableHash: "a"}: 0,
		{Hash: "b", SharedHash: "b", PortableHash: "b"}: 1,
	} {
		if got := compareSpecs("d2", there, here); len(got) != want {
			t.Errorf("%+v: %v", there, got)
		}
	}
}
