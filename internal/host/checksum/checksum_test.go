package checksum

import "testing"

func TestInternet(t *testing.T) {
	example := []byte{0x00, 0x01, 0xf2, 0x03, 0xf4, 0xf5, 0xf6, 0xf7} // RFC 1071, section 3
	for _, row := range []struct {
		name  string
		parts [][]byte
		want  uint16
	}{
		{"one part", [][]byte{example}, 0x220d},
		{"with its checksum", [][]byte{example, {0x22, 0x0d}}, 0},
		{"odd length", [][]byte{example, {0x01}}, 0x210d},
		{"second carry", [][]byte{{0xff, 0xff, 0xff, 0xff, 0x00, 0x01}}, 0xfffe},
	} {
		t.Run(row.name, func(t *testing.T) {
			if got := Internet(row.parts...); got != row.want {
				t.Errorf("got %#04x, want %#04x", got, row.want)
			}
		})
	}
}
