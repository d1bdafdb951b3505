//go:build soak

package main

import (
	"crypto/sha256"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/hex"
	"errors"
	"fmt"
	mathrand "math/rand/v2"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/drover-lb/drover/internal/testutil/certtest"
	"github.com/drover-lb/drover/internal/testutil/filetest"
	"github.com/drover-lb/drover/internal/testutil/nettest"
	"github.com/drover-lb/drover/internal/testutil/tooltest"
	"github.com/drover-lb/drover/internal/testutil/webdriver"
)

// The tests of Ghost, JupyterLab and Gitea install these applications below build/applications, run them behind the distributor and use them in Chromium.
// Without micromamba or a network they are skipped, unless the variable CI is set. DROVER_PAGE_OUT names a directory for screenshots.

// installed returns a directory below build/applications, which install has filled once.
func installed(t *testing.T, name string, install func(dir string) error) string {
	t.Helper()
	dir, err := filepath.Abs(filepath.Join("../../build/applications", name))
	if err != nil {
		t.Fatal(err)
	}
	complete := filepath.Join(dir, ".complete")
	if _, err := os.Stat(complete); err == nil {
		return dir
	}
	if err := os.RemoveAll(dir); err != nil {
		t.Fatal(err)
	}
	if err := os.MkdirAll(dir, 0o755); err != nil {
		t.Fatal(err)
	}
	if err := install(dir); err != nil {
		tooltest.Missing(t, "cannot install %s: %v", name, err)
	}
	filetest.Write(t, complete, "")
	return dir
}

// execute runs an installer. Its error has the end of the output.
func execute(t *testing.T, dir string, env []string, argv ...string) error {
	cmd := exec.CommandContext(t.Context(), argv[0], argv[1:]...)
	cmd.Dir, cmd.Env = dir, append(os.Environ(), env...)
	if out, err := cmd.CombinedOutput(); err != nil {
		return fmt.Errorf("%s: %w\n%s", strings.Join(argv, " "), err, out[max(0, len(out)-2000):])
	}
	return nil
}

// conda installs a package of conda-forge, written as NAME=VERSION, and returns the directory of its programs.
func conda(t *testing.T, spec string) string {
	t.Helper()
	return filepath.Join(installed(t, spec, func(dir string) error {
		if _, err := exec.LookPath("micromamba"); err != nil {
			return fmt.Errorf("micromamba is not installed: see https://mamba.readthedocs.io")
		}
		return execute(t, dir, []string{"MAMBA_ROOT_PREFIX=" + filepath.Join(filepath.Dir(dir), "packages")},
			"micromamba", "create", "--yes", "--quiet", "--prefix", dir, "--override-channels", "--channel", "conda-forge", spec)
	}), "bin")
}

// child is a running program with its own process group.
type child struct {
	cmd  *exec.Cmd
	done chan struct{}
}

// database runs a MySQL server with an empty database "app" for the user root without a password, and returns its socket.
func database(t *testing.T) string {
	t.Helper()
	mysqld := filepath.Join(conda(t, "mysql-server=9.6.0"), "mysqld")
	dir := t.TempDir()
	// The database need not survive a power failure, and its thousand changes of tables are ten times faster.
	args := []string{mysqld, "--no-defaults", "--datadir=" + filepath.Join(dir, "data"), "--innodb-flush-method=nosync", "--skip-log-bin"}
	if os.Geteuid() == 0 {
		args = append(args, "--user=root")
	}
	if err := execute(t, dir, nil, append(args, "--initialize-insecure")...); err != nil {
		t.Fatal(err)
	}
	first := filepath.Join(dir, "first.sql")
	filetest.Write(t, first, "CREATE DATABASE app CHARACTER SET utf8mb4;\n")
	socket := filepath.Join(dir, "socket")
	p := launch(t, dir, nil, append(args, "--socket="+socket, "--skip-networking", "--mysqlx=OFF", "--init-file="+first)...)
	p.await(t, func() error {
		c, err := net.Dial("unix", socket)
		if err == nil {
			c.Close()
		}
		return err
	})
	return socket
}

// launch runs a program until the test ends. If the test fails, it prints the end of the program's output.
func launch(t *testing.T, dir string, env []string, argv ...string) *child {
	t.Helper()
	log, err := os.CreateTemp(t.TempDir(), "log")
	if err != nil {
		t.Fatal(err)
	}
	p := &child{cmd: exec.Command(argv[0], argv[1:]...), done: make(chan struct{})}
	p.cmd.Dir, p.cmd.Env = dir, append(os.Environ(), env...)
	p.cmd.Stdout, p.cmd.Stderr = log, log
	p.cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	if err := p.cmd.Start(); err != nil {
		t.Fatal(err)
	}
	go func() {
		p.cmd.Wait()
		close(p.done)
	}()
	t.Cleanup(func() {
		p.stop(syscall.SIGKILL)
		log.Close()
		if b, err := os.ReadFile(log.Name()); err == nil && t.Failed() {
			t.Logf("%s:\n%s", filepath.Base(argv[0]), b[max(0, len(b)-20000):])
		}
	})
	return p
}

// stop signals the whole process group, and waits until the program has ended.
func (p *child) stop(s syscall.Signal) {
	syscall.Kill(-p.cmd.Process.Pid, s)
	<-p.done
}

// await waits until a check succeeds, or the program has ended.
func (p *child) await(t *testing.T, check func() error) {
	t.Helper()
	for end := time.Now().Add(10 * time.Minute); ; {
		err := check()
		if err == nil {
			return
		}
		if time.Now().After(end) {
			t.Fatalf("%s is not ready: %v", p.cmd.Path, err)
		}
		select {
		case <-p.done:
			t.Fatalf("%s has ended: %v", p.cmd.Path, p.cmd.ProcessState)
		case <-time.After(100 * time.Millisecond):
		}
	}
}

// ready waits until a program responds to HTTP requests at a port of the loopback interface.
func (p *child) ready(t *testing.T, port uint16) *child {
	t.Helper()
	client := &http.Client{Timeout: 10 * time.Second, CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse }}
	p.await(t, func() error {
		res, err := client.Get(fmt.Sprintf("http://127.0.0.1:%d/", port))
		if err != nil {
			return err
		}
		res.Body.Close()
		if res.StatusCode >= 500 {
			return errors.New(res.Status)
		}
		return nil
	})
	return p
}

// site runs the distributor with an http and an https listener, and returns a browser in which they have ports 80 and 443 of the host. The rest of the
// configuration has pools and routes.
func site(t *testing.T, host, rest string) *webdriver.Browser {
	t.Helper()
	dir := t.TempDir()
	program := filepath.Join(dir, "drover-distributor")
	if out, err := exec.CommandContext(t.Context(), "go", "build", "-buildvcs=false", "-o", program, ".").CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	cert := certtest.New(t, &x509.Certificate{Subject: pkix.Name{CommonName: host}, DNSNames: []string{host}}, nil)
	certtest.Write(t, &cert, filepath.Join(dir, "site.pem"), filepath.Join(dir, "site.key"))
	http, https := nettest.Free(t).Port(), nettest.Free(t).Port()
	path := filepath.Join(dir, "distributor.yaml")
	filetest.Write(t, path, fmt.Appendf(nil, `distributor: {socket: "", access_log: "-"}
listeners:
  - {name: http, address: 127.0.0.1, port: %d}
  - {name: https, address: 127.0.0.1, port: %d, protocol: https, certificates: [{cert: site.pem, key: site.key}]}
%s`, http, https, rest))
	launch(t, dir, nil, program, "--config", path).await(t, func() error {
		c, err := net.Dial("tcp", fmt.Sprintf("127.0.0.1:%d", https))
		if err == nil {
			c.Close()
		}
		return err
	})
	// The applications refer to fonts and scripts of other sites, which the browser does not find.
	b := webdriver.New(t, fmt.Sprintf("--host-resolver-rules=MAP %[1]s:80 127.0.0.1:%[2]d, MAP %[1]s:443 127.0.0.1:%[3]d, MAP * ~NOTFOUND, EXCLUDE 127.0.0.1", host, http, https))
	b.Patience = 2 * time.Minute
	t.Cleanup(func() {
		if t.Failed() {
			t.Logf("the browser is at %s\n%s", b.Run("return location.href + '\\n' + document.body.innerText.slice(0, 3000)"), b.Console())
			b.Screenshot(os.Getenv("DROVER_PAGE_OUT"), t.Name())
		}
	})
	return b
}

// stickyPair returns pools and routes for two instances of an application that clients must reach over HTTPS, for [site].
func stickyPair(first, second uint16) string {
	return fmt.Sprintf(`
pools: [{name: app, sticky: true, real_servers: ["127.0.0.1:%d", "127.0.0.1:%d"]}]
routes:
  - {listener: http, redirect: "https://{host}{path}{query}"}
  - {pool: app}
`, first, second)
}

// upload writes a file of 5 MB that cannot be compressed, and returns its path and SHA-256 digest.
func upload(t *testing.T, name string) (path, digest string) {
	t.Helper()
	content := make([]byte, 5_000_000)
	mathrand.NewChaCha8([32]byte{1}).Read(content)
	path = filepath.Join(t.TempDir(), name)
	filetest.Write(t, path, content)
	sum := sha256.Sum256(content)
	return path, hex.EncodeToString(sum[:])
}

// download returns the SHA-256 digest of what the browser receives from a URL.
func download(b *webdriver.Browser, url string) string {
	return b.Run(`return fetch(arguments[0]).then((r) => r.ok ? r.arrayBuffer() : Promise.reject(new Error(r.status)))
		.then((content) => crypto.subtle.digest('SHA-256', content)).then((d) => new Uint8Array(d).toHex())`, url)
}

// secureCookie checks that the browser has a cookie and sends it only over HTTPS. It returns the value.
func secureCookie(t *testing.T, b *webdriver.Browser, name string) string {
	t.Helper()
	for _, c := range b.Cookies() {
		if c.Name == name {
			if !c.Secure {
				t.Errorf("the browser also sends the cookie %s without TLS", name)
			}
			return c.Value
		}
	}
	t.Errorf("no cookie %s in %+v", name, b.Cookies())
	return ""
}
