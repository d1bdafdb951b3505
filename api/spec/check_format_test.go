package spec

import (
	"fmt"
	"testing"

	"github.com/drover-lb/drover/internal/testutil/filetest"
)

// Directors of adjacent releases compare hashes, so a new key must not appear unless it is used.
func TestChecksKeepTheirTextAndHash(t *testing.T) {
	f, err := ParseSpec("checks.yaml", []byte(filetest.Read(t, "testdata/pinned/checks.yaml")))
	if err != nil {
		t.Fatal(err)
	}
	got, want := fmt.Sprintf("%s# hash: %s\n", f.Spec.Format(), f.Spec.Hash()), filetest.Read(t, "testdata/pinned/checks.txt")
	if got != want {
		t.Errorf("got\n%s\nwant\n%s", got, want)
	}
}
