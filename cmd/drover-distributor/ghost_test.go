//go:build soak

package main

import (
	"fmt"
	"os"
	"path/filepath"
	"syscall"
	"testing"

	"github.com/drover-lb/drover/internal/testutil/nettest"
)

// ghost installs Ghost and returns its directory. The package contains a lock file with the versions of its dependencies.
func ghost(t *testing.T, node string) string {
	t.Helper()
	return filepath.Join(installed(t, "ghost=6.52.1", func(dir string) error {
		path := []string{"PATH=" + node + string(os.PathListSeparator) + os.Getenv("PATH")}
		if err := execute(t, dir, path, "npm", "pack", "ghost@6.52.1"); err != nil {
			return err
		}
		if err := execute(t, dir, nil, "tar", "xzf", "ghost-6.52.1.tgz"); err != nil {
			return err
		}
		// The scripts compile a database that is not used.
		return execute(t, filepath.Join(dir, "package"), path, "npx", "--yes", "pnpm@11.9.0", "install", "--prod", "--frozen-lockfile", "--ignore-scripts")
	}), "package")
}

// Ghost redirects requests to its https URL unless X-Forwarded-Proto says that the client uses it, and rejects logins with another Origin.
//
//test:app-test
func TestGhost(t *testing.T) {
	node := conda(t, "nodejs=22.22.3")
	program := ghost(t, node)
	content, port := t.TempDir(), nettest.Free(t).Port()
	if err := os.CopyFS(content, os.DirFS(filepath.Join(program, "content"))); err != nil {
		t.Fatal(err)
	}
	env := []string{
		"NODE_ENV=production", "url=https://blog.example.com", "server__host=127.0.0.1", fmt.Sprintf("server__port=%d", port),
		"database__client=mysql", "database__connection__socketPath=" + database(t), "database__connection__user=root", "database__connection__database=app",
		"paths__contentPath=" + content, `logging__transports=["stdout"]`,
		// Nothing is sent to other hosts.
		"mail__transport=stub", "security__staffDeviceVerification=false", "privacy__useUpdateCheck=false", "privacy__useGravatar=false", "privacy__useRpcPing=false",
	}
	start := func() *child {
		return launch(t, program, env, filepath.Join(node, "node"), "index.js").ready(t, port)
	}
	first := start()

	b := site(t, "blog.example.com", fmt.Sprintf(`
pools: [{name: ghost, real_servers: ["127.0.0.1:%d"]}]
routes: [{pool: ghost}]
`, port))
	b.Open("http://blog.example.com/")
	b.Await("return location.href", "https://blog.example.com/")

	b.Open("https://blog.example.com/ghost/")
	b.Type("#blog-title", "Drover")
	b.Type("#name", "Otto")
	b.Type("#email", "otto@example.com")
	b.Type("#password", "correct horse battery")
	b.Click("button[type=submit]")
	const user = "return fetch('/ghost/api/admin/users/me/').then((r) => r.text())"
	b.Await(user, "otto@example.com")

	// Ghost runs on one host only. Its users stay logged in when it is restarted.
	first.stop(syscall.SIGTERM)
	start()
	b.Open("https://blog.example.com/ghost/#/editor/post")
	file, digest := upload(t, "upload.zip")
	b.Type(".kg-prose", "/file")
	b.Type(".kg-prose", "\ue007") // Enter
	b.Type("[data-kg-card=file] input[type=file]", file)
	const uploaded = "return fetch('/ghost/api/admin/posts/?formats=lexical').then((r) => r.text()).then((s) => s.match(/https:[^\"]+upload.zip/)?.[0] ?? '')"
	b.Await(uploaded, "https://blog.example.com/")
	if got := download(b, b.Run(uploaded)); got != digest {
		t.Errorf("the file has another digest after the upload: %s", got)
	}

	b.Open("https://blog.example.com/ghost/#/signout")
	b.Type("#identification", "otto@example.com") // the form for the next login
	b.Await(user, "Authorization failed")
}
