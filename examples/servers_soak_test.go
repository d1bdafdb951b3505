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

	"github.com/drover-lb/drover/internal/testutil/filetest"
)

// The services and the server settings of docs/recipes.md work with Debian's servers and clients. testdata/servers/play.sh has the steps.
//
//test:soak-servers
func TestServerRecipes(t *testing.T) {
	if os.Getenv("SSH_ROOT") == "" {
		t.Skip("SSH_ROOT is not set: run make soak-servers")
	}
	// The same two hosts run all servers, so they can share one VIP.
	page := regexp.MustCompile(`10\.0\.0\.1\d\d`).ReplaceAllString(filetest.Read(t, "../docs/recipes.md"), "10.0.0.100")
	site, settings := "vips: [10.0.0.100]\nservices:\n", ""
	blocks := regexp.MustCompile("(?s)```(yaml|conf)\n# (.*?)\n(.*?)```")
	for _, block := range blocks.FindAllStringSubmatch(page, -1) {
		_, services, _ := strings.Cut(block[3], "services:\n")
		switch {
		case block[1] == "conf":
			settings += fmt.Sprintf("cat >>%s <<'EOF'\n%sEOF\n", block[2], block[3])
		case !strings.Contains(services, "pool: vpn"): // its check only pings, and a client would need a tunnel device
			site += services
		}
	}
	dir := t.TempDir()
	if err := os.CopyFS(dir, os.DirFS("testdata/servers")); err != nil {
		t.Fatal(err)
	}
	filetest.Write(t, filepath.Join(dir, "site.yaml"), site)
	filetest.Write(t, filepath.Join(dir, "settings.sh"), settings)
	for _, section := range strings.Split(page, "\n## ")[1:] { // the further check of a section, such as check-redis
		if check := regexp.MustCompile(`(?s)\n\n(    checks:\n.*?\n)(\n|$)`).FindStringSubmatch(section); check != nil {
			filetest.Write(t, filepath.Join(dir, "check-"+strings.ToLower(strings.Fields(section)[0])), check[1])
		}
	}
	ctx, cancel := context.WithTimeout(t.Context(), 20*time.Minute)
	defer cancel()
	cmd := exec.CommandContext(ctx, "unshare", "-nmpif", "--mount-proc", "--kill-child", "bash", "play.sh", filepath.Dir(drover(t)))
	cmd.Dir, cmd.Stdout, cmd.Stderr = dir, t.Output(), t.Output()
	if err := cmd.Run(); err != nil {
		t.Fatal(err)
	}
}
