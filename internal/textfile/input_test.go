package textfile

import (
	"strings"
	"testing"
)

func TestReadAllStopsAtTheLimit(t *testing.T) {
	if b, err := ReadAll(strings.NewReader("abc"), "in", 3); err != nil || string(b) != "abc" {
		t.Errorf("got %q, %v", b, err)
	}
	r := strings.NewReader("abcdefgh")
	if _, err := ReadAll(r, "in", 3); err == nil || err.Error() != "in: exceeds the limit of 3 bytes" || r.Len() != 4 {
		t.Errorf("got %v, with %d bytes left", err, r.Len())
	}
}
