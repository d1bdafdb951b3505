package server

import (
	"encoding/json"
	"log/slog"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/drover-lb/drover/distributor/acme"
	"github.com/drover-lb/drover/internal/host/atomicfile"
	"github.com/drover-lb/drover/internal/testutil/nettest"
)

// childConfig is the environment variable that makes the test binary run a distributor, which can then be killed.
const childConfig = "DROVER_TEST_DISTRIBUTOR"

func TestChildDistributor(t *testing.T) {
	path := os.Getenv(childConfig)
	if path == "" {
		t.Skip("runs as a child process of other tests")
	}
	if err := Run(t.Context(), newProcess(t, path, slog.New(slog.NewTextHandler(os.Stderr, nil))), Upgrades{}); err != nil {
		t.Fatal(err)
	}
}

// When the distributor that orders a certificate is killed in the middle of the order, another one gets the certificate.
func TestOrderOfKilledDistributorIsTakenOver(t *testing.T) {
	plain, secure, dir := newVIP(t), newVIP(t), t.TempDir()
	var armed atomic.Bool
	reached, held := make(chan struct{}), make(chan struct{})
	release := sync.OnceFunc(func() { close(held) })
	server, root := acmeServer(t, plain, secure, func(r *http.Request) {
		if strings.Contains(r.URL.Path, "finalize") && armed.CompareAndSwap(true, false) {
			close(reached)
			<-held
		}
	})
	t.Cleanup(release) // before the server is closed
	network := directorAt(t, dir)
	at := []string{nettest.Free(t).String(), nettest.Free(t).String()}
	secure.set(at...)
	path := filepath.Join(dir, "l1.yaml")
	write := func(names string) {
		if err := atomicfile.Write(path, []byte(memberConfig(dir, network, server, 1, at[0], names))); err != nil {
			t.Fatal(err)
		}
	}
	write("a.example")
	child := exec.Command(os.Args[0], "-test.run=^TestChildDistributor$")
	child.Env = append(os.Environ(), childConfig+"="+path)
	child.Stderr = t.Output()
	if err := child.Start(); err != nil {
		t.Fatal(err)
	}
	kill := func() {
		_ = child.Process.Kill()
		_ = child.Wait()
	}
	t.Cleanup(kill)
	rewrite := start(t, memberConfig(dir, network, server, 2, at[1], "a.example"))
	eventually(t, "both have the same certificate", func() bool {
		s := serialOf(at[0], "a.example", root)
		return s != "" && s == serialOf(at[1], "a.example", root)
	})

	armed.Store(true)
	secure.set(at[0])
	write("a.example, b.example")
	<-reached // the name is validated, and the first distributor waits for its certificate
	rewrite(memberConfig(dir, network, server, 2, at[1], "a.example, b.example"))
	eventually(t, "the second distributor knows about the order", func() bool {
		return orderedBy(filepath.Join(dir, "acme2.json"), "b.example") == "l1"
	})
	if serialOf(at[1], "b.example", root) != "" {
		t.Error("the second distributor has a certificate although the first one is still ordering it")
	}
	kill()
	release()
	secure.set(at[1])
	eventually(t, "the second distributor completes an order", func() bool { return serialOf(at[1], "b.example", root) != "" })
}

// orderedBy returns the node that is ordering the certificate for a name according to a file with stored certificates, or "".
func orderedBy(file, name string) string {
	var s acme.State
	if b, err := os.ReadFile(file); err != nil || json.Unmarshal(b, &s) != nil {
		return ""
	}
	for id, e := range s {
		if strings.HasSuffix(id, " "+name) && !e.Ordering.IsZero() {
			return e.By
		}
	}
	return ""
}
