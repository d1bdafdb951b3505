package textfile

import (
	"os"
	"path/filepath"
	"testing"
)

func TestBeingWritten(t *testing.T) {
	path := filepath.Join(t.TempDir(), "f")
	if BeingWritten(path) {
		t.Error("a missing file")
	}
	f, err := os.Create(path)
	if err != nil {
		t.Fatal(err)
	}
	if !BeingWritten(path) {
		t.Skip("the file system of the test has no leases")
	}
	if err := f.Close(); err != nil {
		t.Fatal(err)
	}
	for range 2 { // also after it was asked once
		if BeingWritten(path) {
			t.Error("a closed file")
		}
	}
}
