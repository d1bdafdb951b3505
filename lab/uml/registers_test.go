package uml

import (
	"strings"
	"testing"
)

// Only the size for restoring may grow: a larger one for saving would overwrite the kernel's memory.
func TestWidenRegisters(t *testing.T) {
	const fixed, ample, get, set = "\x88\x0a\x00\x00", "\x00\x00\x01\x00", "\xbf\x04\x42\x00\x00", "\xbf\x05\x42\x00\x00"
	save := fixed + get + strings.Repeat("\x90", 100)
	for name, tc := range map[string]struct{ program, want string }{
		"size before the request": {save + fixed + set, save + ample + set},
		"size after the request":  {save + set + fixed, save + set + ample},
		"size of the host":        {save + set, save + set},
		"no request":              {save, save},
	} {
		got := []byte(tc.program)
		if changed := widenRegisters(got); string(got) != tc.want || changed != (tc.program != tc.want) {
			t.Errorf("%s: got %x, %t; want %x", name, got, changed, tc.want)
		}
	}
}
