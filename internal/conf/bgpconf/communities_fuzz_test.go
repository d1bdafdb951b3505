package bgpconf

import (
	"fmt"
	"testing"
)

func FuzzParseCommunity(f *testing.F) {
	for _, seed := range []string{"65000:100", "no-export", "65536:1", "1:2:3", "4294967295:0:0", ":"} {
		f.Add(seed)
	}
	f.Fuzz(func(t *testing.T, text string) {
		c, standard := ParseCommunity(text)
		if again, ok := ParseCommunity(fmt.Sprintf("%d:%d", c>>16, c&0xffff)); standard && (!ok || again != c) {
			t.Errorf("%q gives %#x, and then %#x", text, c, again)
		}
		if parts, large := parseLarge(text); large && (standard || parts[0] == reservedAS) {
			t.Errorf("%q is accepted as the large community %v", text, parts)
		}
	})
}
