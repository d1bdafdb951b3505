package comparison

import (
	"fmt"
	"log/slog"
	"math/rand/v2"
	"net"
	"net/http"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/drover-lb/drover/cli/importer"
	"github.com/drover-lb/drover/cli/importer/haproxy"
	"github.com/drover-lb/drover/cli/importer/nginx"
	"github.com/drover-lb/drover/cli/importer/proxymodel"
	"github.com/drover-lb/drover/distributor/proxy"
	"github.com/drover-lb/drover/internal/testutil/filetest"
	"github.com/drover-lb/drover/internal/testutil/runtest"
	"github.com/drover-lb/drover/internal/testutil/tooltest"
)

const requestsPerConfiguration = 60

// oldProxy is a program with its importer and a generator of its configurations.
type oldProxy struct {
	name     string
	args     func(file string) []string
	read     func(file string) (*proxymodel.Site, error)
	generate func(c choice, dir string) string
	// connections is true if the configurations do not read requests. Some requests then use TLS.
	connections bool
}

func nginxArgs(file string) []string {
	return []string{"-e", "stderr", "-p", filepath.Dir(file), "-c", file, "-g", "daemon off; master_process off; pid pid;"}
}

func haproxyArgs(file string) []string { return []string{"-db", "-f", file} }

func TestNginx(t *testing.T) {
	if testing.Short() {
		t.Skip("compares with another program")
	}
	compare(t, oldProxy{"nginx", nginxArgs, nginx.Read, generateNginx, false})
}

func TestHAProxy(t *testing.T) {
	if testing.Short() {
		t.Skip("compares with another program")
	}
	compare(t, oldProxy{"haproxy", haproxyArgs, haproxy.Read, generateHAProxy, false})
}

// tally counts what was compared, so that the test cannot pass by closing everything.
type tally struct{ configurations, exact, rejected, requests, usual, refusals, equal, forwarded, closed int }

// reportsRepeated reports whether the import names the one exception to the first property: a field that the request repeats.
func reportsRepeated(s *proxymodel.Site, r request) bool {
	return slices.ContainsFunc(s.Report(), func(note importer.Note) bool {
		seen := map[string]bool{}
		return slices.ContainsFunc(r.fields, func(field string) bool {
			name, _, _ := strings.Cut(field, ":")
			again := seen[name]
			seen[name] = true
			return again && strings.Contains(note.Why, "several "+name+" fields")
		})
	})
}

// compare checks two properties. What the old proxy refuses is refused. And unless the report names a difference, each request has the
// same outcome, or gets 501 if the report names a closure.
func compare(t *testing.T, p oldProxy) {
	tooltest.Path(t, p.name)
	if !isolated {
		t.Skip("needs a network namespace")
	}
	startServers(t)
	dir := t.TempDir()
	filetest.Write(t, filepath.Join(dir, "users"), "ann:{SHA}GpHWL3ymc5liWkNopqtdSjuqYHM=\n")
	var n tally
	failures := 0
	for seed := *firstSeed; n.configurations < *configurations && failures < 5; seed++ {
		c := choice{rand.New(rand.NewPCG(seed, 0))}
		text, file := p.generate(c, dir), filepath.Join(dir, p.name+".conf")
		filetest.Write(t, file, text)
		requests := make([]request, requestsPerConfiguration)
		for i := range requests {
			requests[i] = c.request()
		}
		if p.connections {
			requests = c.connections()
		}
		before, log := runOld(t, p, file, requests)
		if before == nil {
			if n.rejected++; n.rejected > 10+n.configurations {
				t.Fatalf("%s rejects most configurations: %s\n%s", p.name, log, text)
			}
			continue
		}
		if problem := n.check(t, p, file, requests, before); problem != "" {
			failures++
			t.Errorf("seed %d:\n%s\n%s", seed, text, problem)
		}
	}
	t.Logf("%+v", n)
	part := 5
	if n.configurations < 200 { // the shares vary more in a small sample
		part = 8
	}
	if n.configurations >= 40 && (n.exact < n.configurations/part || n.forwarded < n.usual/part || n.refusals < n.requests/20) {
		t.Errorf("too little was compared: %+v", n)
	}
}

// runOld returns the outcomes with the old proxy, or its log if it rejects the file.
func runOld(t *testing.T, p oldProxy, file string, requests []request) ([]outcome, string) {
	cmd := exec.CommandContext(t.Context(), p.name, p.args(file)...)
	var log strings.Builder
	cmd.Stdout, cmd.Stderr, cmd.SysProcAttr = &log, &log, &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	ended := make(chan struct{})
	go func() {
		_ = cmd.Wait() // it is killed
		close(ended)
	}()
	out := sendAll(requests, ended)
	_ = cmd.Process.Kill() // it may have ended
	<-ended
	return out, log.String()
}

// sendAll waits until the proxy listens, and sends the requests. It returns nil if the proxy ends first.
func sendAll(requests []request, ended <-chan struct{}) (out []outcome) {
	for {
		if c, err := net.DialTimeout("tcp", address, time.Minute); err == nil {
			_ = c.Close()
			break
		}
		select {
		case <-ended:
			return nil
		case <-time.After(2 * time.Millisecond):
		}
	}
	for _, r := range requests {
		out = append(out, r.send())
	}
	return out
}

// check imports a file, and returns the first violation with the translation and its report, or "".
func (n *tally) check(t *testing.T, p oldProxy, file string, requests []request, before []outcome) string {
	s, err := p.read(file)
	if err != nil {
		return err.Error()
	}
	var text []byte
	after := make([]outcome, len(requests))
	if len(s.Listeners) > 0 {
		if text, after, err = runNew(t, s, requests); err != nil {
			return fmt.Sprintf("%v\n%s", err, text)
		}
	}
	differs := slices.ContainsFunc(s.Report(), func(note importer.Note) bool {
		return note.Outcome != importer.Translated && !slices.ContainsFunc(s.Closures, func(c proxymodel.Closure) bool {
			return c.Explains(note)
		})
	})
	if n.configurations++; !differs && len(s.Closures) == 0 {
		n.exact++
	}
	for i, r := range requests {
		// An import rejects an invalid reported address at a rule on the proxy's network.
		forgedClient := after[i].status == http.StatusBadRequest && slices.Contains(r.fields, "X-Who: mallory") &&
			slices.ContainsFunc(s.Listeners, func(l *proxymodel.Listener) bool { return l.ClientHeader == "X-Who" })
		// A distributor rejects other spellings of a restricted path.
		path, _, _ := strings.Cut(r.target, "?")
		respelled := path != strings.ToLower(path) || (len(path) > 1 && strings.HasSuffix(path, "/"))
		r.unusual = r.unusual || forgedClient
		r.unusual = r.unusual || (respelled && after[i].status == http.StatusBadRequest)
		if why := n.violation(r, before[i], after[i], differs, len(s.Closures) > 0); why != "" && !reportsRepeated(s, r) {
			return fmt.Sprintf("%s\nrequest %+v\nbefore %+v\nafter  %+v\n%s", why, r, before[i], after[i], text)
		}
	}
	return ""
}

func runNew(t *testing.T, s *proxymodel.Site, requests []request) ([]byte, []outcome, error) {
	text, f, err := s.Document()
	if err != nil {
		return text, nil, err
	}
	f.Distributor.Threads = 1
	p, err := proxy.New(f, nil, slog.New(slog.DiscardHandler))
	if err != nil {
		return text, nil, err
	}
	defer runtest.Start(t, p.Run)()
	return text, sendAll(requests, nil), nil
}

func (n *tally) violation(r request, before, after outcome, differs, closes bool) string {
	if n.requests++; !r.unusual {
		n.usual++
	}
	if before.refused() {
		n.refusals++
	}
	before = expected(before, after)
	switch {
	case before.refused() && before.server == "" && after.server != "":
		return "a refused request reaches a server"
	case before.refused() && !after.refused() && !r.unusual:
		return "a refused request is not refused"
	case before.server == "" && after.server != "":
		return "a request that the old proxy answers reaches a server"
	case closes && (after.status == http.StatusNotImplemented || after.status == 0):
		n.closed++
	case closes && after.failsAuthentication(), differs, r.unusual: // a closed route may authenticate the client first
	case before.refused() && before.status == after.status: // the fields of refusals do not matter
		n.equal++
	case before != after:
		return "the outcome differs, although the report names no difference"
	default:
		if n.equal++; after.server != "" {
			n.forwarded++
		}
	}
	return ""
}

// expected returns the old outcome with the differences that the manual lists for every import.
func expected(before, after outcome) outcome {
	// A distributor also removes other spellings of the fields that it sets, and the fields of an authentication service on open routes.
	for _, forged := range []string{" X_staff=1", " X.staff=1", " X-Who=mallory"} {
		if !strings.Contains(after.body, forged) {
			before.body = strings.Replace(before.body, forged, "", 1)
		}
	}
	if before.status == http.StatusMethodNotAllowed && after.status == http.StatusNotFound { // for a file that nginx does not have
		before.status = after.status
	}
	if before.location == "http://127.0.0.1:"+before.server+after.location { // a distributor corrects the server's own address
		before.location = after.location
	}
	return before
}
