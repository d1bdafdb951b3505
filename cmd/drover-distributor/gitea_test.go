//go:build soak

package main

import (
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"testing"

	"github.com/drover-lb/drover/internal/testutil/filetest"
	"github.com/drover-lb/drover/internal/testutil/nettest"
)

const giteaSettings = `I_AM_BEING_UNSAFE_RUNNING_AS_ROOT = %t
WORK_PATH = %s
[server]
ROOT_URL = https://git.example.com/
HTTP_ADDR = 127.0.0.1
HTTP_PORT = %d
OFFLINE_MODE = true
DISABLE_SSH = true
[database]
DB_TYPE = mysql
HOST = %s
NAME = app
USER = root
[repository]
ROOT = %s
[security]
INSTALL_LOCK = true
INTERNAL_TOKEN = %s
[session]
PROVIDER = memory
[cron.update_checker]
ENABLED = false
[log]
MODE = console
`

// Gitea sends its cookies over HTTPS only and checks the Origin of changes. Each of the two servers keeps sessions, uploads and event streams for itself, so that
// these must be sticky.
//
//test:app-test
func TestGitea(t *testing.T) {
	gitea := filepath.Join(conda(t, "gitea=1.25.5"), "gitea")
	dir, socket := t.TempDir(), database(t)
	token, err := exec.Command(gitea, "generate", "secret", "INTERNAL_TOKEN").Output()
	if err != nil {
		t.Fatal(err)
	}
	var ports [2]uint16
	var settings [2]string
	for i := range ports {
		ports[i] = nettest.Free(t).Port()
		work := filepath.Join(dir, fmt.Sprint(i))
		if err := os.Mkdir(work, 0o755); err != nil {
			t.Fatal(err)
		}
		settings[i] = filepath.Join(work, "app.ini")
		filetest.Write(t, settings[i], fmt.Appendf(nil, giteaSettings, os.Geteuid() == 0, work, ports[i], socket, filepath.Join(dir, "repositories"), token))
	}
	for _, args := range [][]string{{"migrate"}, {"admin", "user", "create", "--username=otto", "--password=correct horse battery", "--email=otto@example.com", "--must-change-password=false"}} {
		if err := execute(t, dir, nil, append([]string{gitea, "--config", settings[0]}, args...)...); err != nil {
			t.Fatal(err)
		}
	}
	for i, port := range ports { // one after the other, as both change the database when they start
		launch(t, dir, nil, gitea, "--config", settings[i], "web").ready(t, port)
	}

	b := site(t, "git.example.com", stickyPair(ports[0], ports[1]))
	b.Open("http://git.example.com/user/login?redirect_to=/repo/create")
	b.Await("return location.href", "https://git.example.com/user/login")
	b.Type("#user_name", "otto")
	b.Type("#password", "correct horse battery")
	b.Click("form button.primary")
	b.Type("#repo_name", "files")
	secureCookie(t, b, "i_like_gitea")
	b.Click("input[name=auto_init]")
	b.Click("form.new-repo-form button.primary")
	b.Await("return location.href + ' ' + document.readyState", "https://git.example.com/otto/files complete")

	b.Open("https://git.example.com/otto/files/_upload/main/")
	file, digest := upload(t, "upload.bin")
	b.Type(".dz-hidden-input", file)
	b.Await("return document.querySelector('input[name=files]')?.value ? 'uploaded' : ''", "uploaded")
	b.Click("#commit-button")
	b.Await("return document.querySelector('#repo-files-table')?.innerText ?? ''", "upload.bin")
	if got := download(b, "/otto/files/raw/branch/main/upload.bin"); got != digest {
		t.Errorf("the file has another digest after the upload: %s", got)
	}

	// A logout in one window reaches the other one through an event stream.
	var first string
	if err := json.Unmarshal(b.Do("GET", "/window", nil), &first); err != nil {
		t.Fatal(err)
	}
	var second struct{ Handle string }
	if err := json.Unmarshal(b.Do("POST", "/window/new", map[string]string{"type": "tab"}), &second); err != nil {
		t.Fatal(err)
	}
	b.Do("POST", "/window", map[string]string{"handle": second.Handle})
	b.Open("https://git.example.com/otto/files")
	const user = "return document.querySelector('#navbar')?.innerText.includes('Sign In') ? 'nobody' : document.querySelector('#navbar [data-url$=logout]') ? 'logged in' : 'loading'"
	b.Await(user, "logged in")
	b.Do("POST", "/window", map[string]string{"handle": first})
	b.Run("document.querySelector('#navbar [data-url$=logout]').click()")
	b.Await(user, "nobody")
	b.Do("POST", "/window", map[string]string{"handle": second.Handle})
	b.Await(user, "nobody")
}
