// Package conformancetest checks that all load balancers respond to their operators in the same way. The scripts in testdata run unchanged
// against each daemon and transport.
package conformancetest

import (
	"encoding/json"
	"errors"
	"maps"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"testing"

	"github.com/rogpeppe/go-internal/testscript"

	"github.com/drover-lb/drover/api"
	"github.com/drover-lb/drover/internal/admin"
	"github.com/drover-lb/drover/internal/admin/apiconn"
	"github.com/drover-lb/drover/internal/testutil/filetest"
	"github.com/drover-lb/drover/internal/testutil/nettest"
	"github.com/drover-lb/drover/internal/testutil/polltest"
)

// tokenSuffix follows the name of a user in its token.
const tokenSuffix = "-0123456789abcdef"

// Users is the users file of a [Daemon].
const Users = "viewer viewer viewer" + tokenSuffix + "\noperator operator operator" + tokenSuffix + "\nadmin admin admin" + tokenSuffix +
	"\ndeployer:web deployer deployer" + tokenSuffix + "\npreviewer previewer previewer" + tokenSuffix + "\n"

// Daemon is a running load balancer with two services or pools, whose real servers are all in service: web, with min_servers 1, has web1
// and both; db has db1 and both.
type Daemon struct {
	Socket      string
	URL, CAFile string // of its TLS listener, which has [Users]
	// Connect opens a connection to web1, while both is drained in web.
	Connect func() (disconnect func())
}

// awaitReady waits until the daemon responds through both transports, and web1 is in service.
func (d *Daemon) awaitReady(t *testing.T) {
	for _, address := range []string{d.Socket, d.URL} {
		polltest.Until(t, "web1 is in service at "+address, func() bool {
			c, err := api.Connect(address, apiconn.Credentials{Token: "admin" + tokenSuffix, CAFile: d.CAFile})
			if err != nil {
				return false
			}
			p, err := c.DrainProgress(t.Context(), admin.DrainTarget{Server: "web1"})
			return err == nil && p.InService
		})
	}
}

// Run runs all scripts through each transport, and the same cases through the page and the Go client. For each of these, it starts one
// daemon of each kind. They run in parallel, because they mostly wait.
func Run(t *testing.T, kinds map[string]func(*testing.T) *Daemon) {
	programs := buildCommand(t)
	var all sync.WaitGroup
	defer all.Wait()
	for kind, start := range kinds {
		for name, run := range map[string]func(*testing.T, *Daemon){
			"socket": func(t *testing.T, d *Daemon) {
				socket, called := record(t, d.Socket)
				runScripts(t, programs, d, socket, socket)
				checkCoverage(t, called())
			},
			"https": func(t *testing.T, d *Daemon) {
				runScripts(t, programs, d, d.URL, d.Socket)
				runFrontEnds(t, d)
			},
		} {
			all.Go(func() {
				t.Run(kind+"/"+name, func(t *testing.T) {
					d := start(t)
					d.awaitReady(t)
					run(t, d)
				})
			})
		}
	}
}

// root returns the directory of the module.
func root(t *testing.T) string {
	out, err := exec.CommandContext(t.Context(), "go", "env", "GOMOD").Output()
	if err != nil {
		t.Fatal(err)
	}
	return filepath.Dir(strings.TrimSpace(string(out)))
}

// buildCommand builds drover, and returns its directory.
func buildCommand(t *testing.T) string {
	dir, command := t.TempDir(), filepath.Join(root(t), "cmd/drover")
	build := exec.CommandContext(t.Context(), "go", "build", "-ldflags=-s -w", "-o", dir, command)
	build.Env = append(os.Environ(), "CGO_ENABLED=0")
	if out, err := build.CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	return dir
}

// sequential runs the scripts of one daemon one after another. Each script ends its drains.
type sequential struct{ *testing.T }

func (sequential) Parallel()     {}
func (sequential) Verbose() bool { return false }

func (t sequential) Run(name string, f func(testscript.T)) {
	t.T.Run(name, func(t *testing.T) { f(sequential{t}) })
}

// runScripts runs the scripts against the daemon at address. Their variables do not reveal its kind.
func runScripts(t *testing.T, programs string, d *Daemon, address, socket string) {
	var disconnect func()
	testscript.RunT(sequential{t}, testscript.Params{
		Dir: filepath.Join(root(t), "api/conformancetest/testdata"),
		Setup: func(e *testscript.Env) error {
			e.Vars = append(e.Vars, "PATH="+programs, "DROVER_DIRECTOR="+address, "DROVER_CA_FILE="+d.CAFile, "DROVER_TOKEN=admin"+tokenSuffix,
				"SOCKET="+socket)
			return nil
		},
		Condition: func(string) (bool, error) { return false, errors.New("a script must not branch") },
		Cmds: map[string]func(*testscript.TestScript, bool, []string){
			"drover": runCommand, "api": callRoute, "field": checkField, "operation": checkOperation,
			"user": func(s *testscript.TestScript, _ bool, args []string) { // only HTTPS has users
				s.Setenv("DROVER_DIRECTOR", d.URL)
				s.Setenv("DROVER_TOKEN", args[0]+tokenSuffix)
			},
			"connect":    func(*testscript.TestScript, bool, []string) { disconnect = d.Connect() },
			"disconnect": func(*testscript.TestScript, bool, []string) { disconnect() },
		},
	})
}

// record returns a socket that forwards requests to another one, and a function that returns their routes.
func record(t *testing.T, target string) (socket string, called func() map[string]bool) {
	var mu sync.Mutex
	seen := make(map[string]bool)
	proxy := nettest.Forward(target)
	socket = filepath.Join(t.TempDir(), "s")
	nettest.ServeHTTP(t, socket, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		mu.Lock()
		seen[r.Method+" "+r.URL.Path] = true
		mu.Unlock()
		proxy.ServeHTTP(w, r)
	}))
	return socket, func() map[string]bool {
		mu.Lock()
		defer mu.Unlock()
		return maps.Clone(seen)
	}
}

// checkCoverage fails if no script has called a route that two daemons serve.
func checkCoverage(t *testing.T, called map[string]bool) {
	documents, _ := filepath.Glob(filepath.Join(root(t), "docs/openapi/*.json"))
	daemons := make(map[string]int) // by route
	for _, path := range documents {
		var doc struct{ Paths map[string]map[string]any }
		if err := json.Unmarshal([]byte(filetest.Read(t, path)), &doc); err != nil {
			t.Fatal(err)
		}
		for path, operations := range doc.Paths {
			for method := range operations {
				daemons[strings.ToUpper(method)+" "+path]++
			}
		}
	}
	if daemons["GET /v1/verdict"] < 2 {
		t.Fatalf("found no shared routes in %v", documents)
	}
	for route, n := range daemons {
		if n > 1 && !called[route] {
			t.Errorf("%d daemons serve %s, but no script calls it", n, route)
		}
	}
}
