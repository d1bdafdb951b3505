package election

import "testing"

func TestTruncatedClusterID(t *testing.T) {
	const want = ClusterID(0x01d9845b00c0ffee)
	text := want.String()
	for n := 1; n <= len(text); n++ {
		var got ClusterID
		if err := got.UnmarshalText([]byte(text[:n])); (err == nil) != (n == len(text)) || err == nil && got != want {
			t.Errorf("%q: got %v, %v", text[:n], got, err)
		}
	}
}
