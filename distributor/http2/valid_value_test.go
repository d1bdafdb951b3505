package http2

import (
	"bytes"
	"testing"
)

func TestOnlyLineEndsAndNULInvalidateAValueAtAnyPosition(t *testing.T) {
	for _, fill := range []byte{'a', '\t', ' ', 0xff} {
		for at := range 27 {
			for c := range 256 {
				value := bytes.Repeat([]byte{fill}, 27)
				value[at] = byte(c)
				if got, want := validValue(string(value)), c != '\r' && c != '\n' && c != 0; got != want {
					t.Fatalf("validValue(%q) = %t, want %t", value, got, want)
				}
			}
		}
	}
}
