package examples

import (
	"strings"
	"testing"

	"github.com/drover-lb/drover/internal/testutil/doccode"
	"github.com/drover-lb/drover/internal/testutil/filetest"
)

// The labs run the files for bird and FRR as the manual prints them.
func TestLabsUseTheRouterFilesOfTheManual(t *testing.T) {
	page, err := doccode.Read("routers/README.md")
	if err != nil {
		t.Fatal(err)
	}
	users := [][]string{ // in the order of the page
		{"bird-and-frr/bird.conf", "bird-on-directors/router.conf"},
		{"bird-and-frr/frr.conf"},
		{"bird-on-directors/bird.conf"},
		{"bird-on-directors/frr.conf"},
	}
	if len(page.Files) != len(users) {
		t.Fatalf("the page has %d files, but labs run %d", len(page.Files), len(users))
	}
	for i, printed := range page.Files {
		for _, path := range users[i] {
			if !strings.HasPrefix(filetest.Read(t, "testdata/soak/"+path), strings.TrimSpace(printed.Text)) {
				t.Errorf("testdata/soak/%s must begin with:\n%s", path, printed.Text)
			}
		}
	}
}
