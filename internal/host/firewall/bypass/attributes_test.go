package bypass

import (
	"testing"

	"github.com/vishvananda/netlink/nl"
	"golang.org/x/sys/unix"
)

func TestHandleOfARule(t *testing.T) {
	for _, tc := range []struct {
		value []byte
		want  uint64
	}{
		{[]byte{0, 0, 0, 1, 0, 0, 0, 2}, 1<<32 + 2},
		{[]byte{0, 0, 0, 1}, 0},
		{nil, 0},
	} {
		if got := attributes(nl.NewRtAttr(unix.NFTA_RULE_HANDLE, tc.value).Serialize()).handle(); got != tc.want {
			t.Errorf("%v: got %d, want %d", tc.value, got, tc.want)
		}
	}
}
