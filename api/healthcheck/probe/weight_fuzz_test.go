package probe

import (
	"math"
	"math/big"
	"strings"
	"testing"
)

func FuzzHeaderWeight(f *testing.F) {
	for _, seed := range []string{"0", "007", "65536", "18446744073709551616", "-1", "+1", "1.5", "1_0", "1, 1", ""} {
		f.Add(seed)
	}
	f.Fuzz(func(t *testing.T, value string) {
		got, err := headerWeight("X-Weight", []string{value})
		if value == "" || strings.Trim(value, "0123456789") != "" {
			if err == nil {
				t.Errorf("%q is accepted as weight %d", value, got)
			}
			return
		}
		want := math.MaxUint16
		if n, _ := new(big.Int).SetString(value, 10); n.Cmp(big.NewInt(math.MaxUint16)) < 0 {
			want = int(n.Int64())
		}
		if got != want || err != nil {
			t.Errorf("%q gives weight %d, %v; want %d", value, got, err, want)
		}
		if _, err := headerWeight("X-Weight", []string{value, value}); err == nil {
			t.Errorf("%q is accepted twice", value)
		}
	})
}
