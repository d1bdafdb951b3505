package plaintext

import (
	"encoding/pem"
	"os"
	"path/filepath"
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

func TestPEMWithBareCarriageReturns(t *testing.T) {
	path := filepath.Join(t.TempDir(), "a.pem")
	if err := os.WriteFile(path, []byte("-----BEGIN A-----\rYWJj\r-----END A-----\r"), 0o600); err != nil {
		t.Fatal(err)
	}
	b, err := ReadPEM(path)
	if block, _ := pem.Decode(b); err != nil || block == nil || string(block.Bytes) != "abc" {
		t.Errorf("got %q, %v", b, err)
	}
}
