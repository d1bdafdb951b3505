package server

import (
	"bytes"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"io"
	"log/slog"
	mrand "math/rand/v2"
	"net/netip"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/drover-lb/drover/cluster"
	"github.com/drover-lb/drover/cluster/clustertest"
	"github.com/drover-lb/drover/cluster/gossip/keyshare"
	"github.com/drover-lb/drover/cluster/lease"
	"github.com/drover-lb/drover/cluster/tickets"
	"github.com/drover-lb/drover/internal/conf/clusterconf"
	"github.com/drover-lb/drover/internal/testutil/certtest"
	"github.com/drover-lb/drover/internal/testutil/filetest"
	"github.com/drover-lb/drover/internal/testutil/nettest"
	"github.com/drover-lb/drover/internal/testutil/runtest"
)

// last caches only the most recent session.
type last struct{ s *tls.ClientSessionState }

func (l *last) Get(string) (*tls.ClientSessionState, bool) { return l.s, l.s != nil }
func (l *last) Put(_ string, s *tls.ClientSessionState)    { l.s = s }

// openSession opens a connection and returns the new session, and whether the session s was resumed.
func openSession(at string, s *tls.ClientSessionState) (got *tls.ClientSessionState, resumed bool) {
	cache := &last{s}
	c, err := tls.Dial("tcp", at, &tls.Config{ServerName: "site", InsecureSkipVerify: true, ClientSessionCache: cache, NextProtos: []string{"http/1.1"}})
	if err != nil {
		return nil, false
	}
	defer c.Close()
	_ = c.SetDeadline(time.Now().Add(10 * time.Second))
	_, _ = io.WriteString(c, "GET / HTTP/1.1\r\nHost: site\r\nConnection: close\r\n\r\n")
	_, _ = io.Copy(io.Discard, c)
	return cache.s, c.ConnectionState().DidResume
}

// certify writes a certificate and its key as dir/cert and dir/key.
func certify(t *testing.T, dir string) {
	t.Helper()
	c := certtest.New(t, &x509.Certificate{DNSNames: []string{"site"}}, nil)
	certtest.Write(t, &c, filepath.Join(dir, "cert"), filepath.Join(dir, "key"))
}

// A distributor uses the keys that an agent writes, and later changes, without a restart.
func TestTicketKeyFileIsFollowed(t *testing.T) {
	dir := t.TempDir()
	certify(t, dir)
	write := func(name string, b []byte) {
		t.Helper()
		filetest.Replace(t, filepath.Join(dir, name), b)
	}
	one, two := bytes.Repeat([]byte{1}, 80), bytes.Repeat([]byte{2}, 80)
	write("tickets", one)
	at := nettest.Free(t).String()
	_, port, _ := bytes.Cut([]byte(at), []byte(":"))
	start(t, fmt.Sprintf(`
distributor: {threads: 1, socket: ""}
listeners: [{address: 127.0.0.1, port: %s, protocol: https, certificates: [{cert: %[2]s/cert, key: %[2]s/key}]}]
pools: []
routes: [{answer: {body: hello}}]
session_tickets: {key_file: %[2]s/tickets}
`, port, dir))
	var session *tls.ClientSessionState
	eventually(t, "it serves", func() bool { session, _ = openSession(at, nil); return session != nil })
	resumes := func() bool { _, ok := openSession(at, session); return ok }
	if !resumes() {
		t.Fatal("a session is not resumed")
	}
	write("tickets", two)
	eventually(t, "the new key is in force", func() bool { return !resumes() })
	write("tickets", append(bytes.Clone(two), one...))
	eventually(t, "the previous key is still accepted", resumes)
	write("tickets", one[:79])
	time.Sleep(2 * pollInterval)
	if !resumes() {
		t.Error("an incomplete key was accepted")
	}
}

// Distributors of a pool receive their keys from the cluster and can resume each other's sessions.
func TestTicketKeysFromTheCluster(t *testing.T) {
	dir := t.TempDir()
	certify(t, dir)
	clustertest.WriteKey(t, filepath.Join(dir, "cluster.key"))
	net := fmt.Sprintf("127.%d.%d.", 100+mrand.IntN(100), 1+mrand.IntN(250))
	log := slog.New(slog.DiscardHandler)
	d, err := cluster.New(cluster.Options{Name: "d1", Role: cluster.Director, Label: clusterconf.DefaultLabel, Bind: netip.MustParseAddrPort(net + "1:7946"), KeyFile: filepath.Join(dir, "cluster.key"), Log: log})
	if err != nil {
		t.Fatal(err)
	}
	keys := keyshare.NewDirector(keyshare.Options{Node: d, Directors: []string{"d1"}, Now: lease.Now, Log: log,
		Active: func() (uint64, bool) { return 1, true }, Policy: func(string) tickets.Policy { return tickets.DefaultPolicy }, Event: func(slog.Level, string, string) {}})
	runtest.Start(t, d.Run)
	runtest.Start(t, keys.Run)
	var at []string
	for i := range 2 {
		at = append(at, nettest.Free(t).String())
		_, port, _ := strings.Cut(at[i], ":")
		start(t, fmt.Sprintf(`
distributor: {threads: 1, socket: ""}
cluster: {name: l%[1]d, address: %[2]s%[3]d, key_file: %[4]s/cluster.key, voters: [{name: d1, address: %[2]s1}]}
listeners: [{address: 127.0.0.1, port: %[5]s, protocol: https, certificates: [{cert: %[4]s/cert, key: %[4]s/key}]}]
pools: []
routes: [{answer: {body: hello}}]
session_tickets: {pool: edge}
`, i+1, net, i+2, dir, port))
	}
	eventually(t, "both resume sessions of the other", func() bool {
		for i := range at {
			s, _ := openSession(at[i], nil)
			if s == nil {
				return false
			}
			if _, resumed := openSession(at[1-i], s); !resumed {
				return false
			}
		}
		return true
	})
}
