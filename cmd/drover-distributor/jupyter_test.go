//go:build soak

package main

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/drover-lb/drover/internal/testutil/filetest"
	"github.com/drover-lb/drover/internal/testutil/nettest"
)

// notebook prints which server runs it.
const notebook = `{"cells": [{"cell_type": "code", "execution_count": null, "id": "a", "metadata": {}, "outputs": [], "source": ["import os; print('run by', os.environ['SERVER'])"]}],
	"metadata": {"kernelspec": {"display_name": "Python 3", "language": "python", "name": "python3"}}, "nbformat": 4, "nbformat_minor": 5}`

// JupyterLab limits its login to HTTPS only if X-Forwarded-Proto is https, and accepts WebSocket connections only if their Origin is the
// Host. A kernel runs at one of the servers, so that sessions must be sticky.
//
//test:app-test
func TestJupyterLab(t *testing.T) {
	programs := conda(t, "jupyterlab=4.6.3")
	dir := t.TempDir()
	notebooks := filepath.Join(dir, "notebooks")
	if err := os.Mkdir(notebooks, 0o755); err != nil {
		t.Fatal(err)
	}
	secret := filepath.Join(dir, "secret")
	filetest.Write(t, secret, "Zm9yIHRoZSBsb2dpbnMgb2YgYm90aCBzZXJ2ZXJz")
	servers := make(map[uint16]*child)
	var ports []uint16
	for range 2 {
		port := nettest.Free(t).Port()
		own := filepath.Join(dir, fmt.Sprint(port))
		args := []string{
			filepath.Join(programs, "jupyter-lab"), "--no-browser", "--ip=127.0.0.1", fmt.Sprintf("--port=%d", port), "--port-retries=0", "--notebook-dir=" + notebooks,
			"--IdentityProvider.token=correct-horse", "--ServerApp.cookie_secret_file=" + secret, "--ServerApp.trust_xheaders=True", "--ServerApp.allow_remote_access=True",
			"--LabApp.news_url=", "--LabApp.check_for_updates_class=jupyterlab.NeverCheckForUpdate", "--LabApp.extension_manager=readonly",
		}
		if os.Geteuid() == 0 {
			args = append(args, "--allow-root")
		}
		servers[port] = launch(t, dir, []string{
			"PATH=" + programs + string(os.PathListSeparator) + os.Getenv("PATH"), "HOME=" + own, fmt.Sprintf("SERVER=%d", port),
			"JUPYTER_RUNTIME_DIR=" + own + "/runtime", "JUPYTER_CONFIG_DIR=" + own + "/config", "JUPYTER_DATA_DIR=" + own + "/data",
		}, args...)
		ports = append(ports, port)
	}
	for port, s := range servers {
		s.ready(t, port)
	}

	b := site(t, "notes.example.com", stickyPair(ports[0], ports[1]))
	b.Open("http://notes.example.com/lab")
	b.Await("return location.href", "https://notes.example.com/login?next=%2Flab")
	b.Type("#password_input", "correct-horse")
	b.Click("#login_submit")

	// The button opens a dialog of the operating system, which a test cannot use.
	b.Await("return document.querySelector('.jp-DirListing-content') ? 'loaded' : ''", "loaded")
	secureCookie(t, b, "username-notes-example-com")
	b.Run("HTMLInputElement.prototype.click = function () { if (this.type === 'file') { this.id = 'upload'; document.body.append(this) } }")
	b.Click("[data-jp-item-name=uploader] jp-button")
	file, digest := upload(t, "upload.bin")
	source := filepath.Join(dir, "server.ipynb")
	filetest.Write(t, source, notebook)
	b.Type("#upload", file+"\n"+source)
	b.Await("return document.querySelector('.jp-DirListing-content').innerText", "server.ipynb")
	b.Await("return fetch('/api/contents/upload.bin?content=0').then((r) => r.text())", `"size": 5000000`)
	if got := download(b, "/files/upload.bin"); got != digest {
		t.Errorf("the file has another digest after the upload: %s", got)
	}

	// Code and output pass through a WebSocket connection to the kernel.
	const output = "return document.querySelector('.jp-OutputArea-output')?.innerText ?? ''"
	run := func(want string) {
		t.Helper()
		b.Open("https://notes.example.com/lab/tree/server.ipynb")
		b.Await("return document.querySelector('.jp-Notebook-ExecutionIndicator')?.dataset.status ?? ''", "idle")
		// JupyterLab may replace its connection to a new kernel, and loses a cell that is run at that moment.
		for end := time.Now().Add(2 * b.Patience); !strings.Contains(b.Run(output), want); {
			if time.Now().After(end) {
				t.Fatalf("the notebook has no output %q", want)
			}
			b.Click("#jp-main-dock-panel .jp-Notebook .jp-Cell")
			b.Click("[data-command='notebook:run-cell-and-select-next']")
			for next := time.Now().Add(15 * time.Second); time.Now().Before(next) && !strings.Contains(b.Run(output), want); {
				time.Sleep(100 * time.Millisecond)
			}
		}
	}
	run("run by ")

	// When its server fails, the user continues at the other one, which accepts the same login.
	failed, other := ports[0], ports[1]
	if strings.Contains(b.Run(output), fmt.Sprint(other)) {
		failed, other = other, failed
	}
	servers[failed].stop(syscall.SIGKILL)
	run(fmt.Sprintf("run by %d", other))

	// The open notebook may have unsaved output, with which the browser does not leave the page.
	b.Await("return fetch('/logout').then(() => fetch('/lab')).then((r) => r.url)", "https://notes.example.com/login?next=%2Flab")
}
