package uml

import (
	"strings"
	"testing"
)

func TestUnusableTapDevice(t *testing.T) {
	for name, want := range map[string]string{"lo": "is not a tap device", "no-such-tap": "ip tuntap add no-such-tap", "a,b": "commas"} {
		if _, err := deviceWords(&Options{Tap: name}); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: got %v, want %q", name, err, want)
		}
	}
}
