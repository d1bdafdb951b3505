package certfile

import (
	"encoding/pem"
	"os"
	"path/filepath"
	"testing"
)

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
