package clustertest

import (
	"os"
	"testing"

	"github.com/drover-lb/drover/internal/conf/keyring"
)

// WriteKey writes the file with a new key of a cluster.
func WriteKey(t testing.TB, path string) {
	t.Helper()
	key, err := keyring.Generate()
	if err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(path, []byte(key+"\n"), 0o600); err != nil {
		t.Fatal(err)
	}
}
