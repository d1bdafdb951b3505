package doctor

import (
	"path/filepath"
	"testing"

	"github.com/drover-lb/drover/internal/testutil/filetest"
)

func TestNotAtBoot(t *testing.T) {
	root := t.TempDir()
	for _, step := range []struct {
		file string
		want bool
	}{
		{"usr/lib/systemd/system/drover-director.service", false}, // another system starts daemons
		{"run/systemd/system/x", true},
		{"etc/systemd/system/multi-user.target.wants/drover-distributor.service", true},
		{"etc/systemd/system/multi-user.target.wants/drover-director.service", false},
	} {
		path := filepath.Join(root, step.file)
		filetest.Write(t, path, "")
		if got := notAtBoot(root, "drover-director"); got != step.want {
			t.Errorf("with %s: %t, want %t", step.file, got, step.want)
		}
	}
}
