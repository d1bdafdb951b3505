//go:build lab && soak

package examples

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/drover-lb/drover/internal/filetest"
)

// The services and the server settings of docs/recipes.md work with Debian's servers and clients. testdata/servers/play.sh has the steps.
//
//test:soak-servers
func TestServerRecipes(t *testing.T) {
	if os.Getenv("SSH_ROOT") == "" {
		t.Skip("SSH_ROOT is not set: run make soak-servers")
	}
	site, settings := "vips: [10.0.0.100]\nservices:\n", ""
	blocks := regexp.MustCompile("(?s)```(yaml|conf)\n# (.*?)\n(.*?)```")
	for _, block := range blocks.FindAllStringSubmatch(filetest.Read(t, "../docs/recipes.md"), -1) {
		if block[1] == "conf" {
			settings += fmt.Sprintf("cat >>%s <<'EOF'\n%sEOF\n", block[2], block[3])
			continue
		}
		_, services, _ := strings.Cut(block[3], "services:\n")
		site += services
	}
	dir := t.TempDir()
	if err := os.CopyFS(dir, os.DirFS("testdata/servers")); err != nil {
		t.Fatal(err)
	}
	filetest.Write(t, filepath.Join(dir, "site.yaml"), site)
	filetest.Write(t, filepath.Join(dir, "settings.sh"), settings)
	ctx, cancel := context.WithTimeout(t.Context(), 15*time.Minute)
	defer cancel()
	cmd := exec.CommandContext(ctx, "unshare", "-nmpif", "--mount-proc", "--kill-child", "bash", "play.sh", filepath.Dir(drover(t)))
	cmd.Dir, cmd.Stdout, cmd.Stderr = dir, t.Output(), t.Output()
	if err := cmd.Run(); err != nil {
		t.Fatal(err)
	}
}
