package compress

import (
	"bytes"
	"testing"
)

// A coding is only acceptable if the field names it or has a wildcard.
func FuzzAccepts(f *testing.F) {
	for _, field := range []string{"gzip, zstd;q=0.5", "*;q=0.1, GZIP ; q=0", "br,,gzip;q=NaN", "gzip;q=1e3"} {
		f.Add([]byte(field))
	}
	f.Fuzz(func(t *testing.T, field []byte) {
		q := Accepts(field, "gzip")
		if q < 0 || q > 1000 || q > 0 && !Names(field, "gzip") && !bytes.Contains(field, []byte("*")) {
			t.Errorf("%q gives gzip the weight %d", field, q)
		}
	})
}
