package acme

import (
	"bytes"
	"crypto/x509"
	"log/slog"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/drover-lb/drover/internal/testutil/certtest"
	"github.com/drover-lb/drover/internal/testutil/filetest"
)

const (
	day      = 24 * time.Hour
	testName = "www.site.example"
	testID   = "https://ca " + testName
)

// issuedEntry returns an entry with a certificate that expires after left.
func issuedEntry(t *testing.T, name string, left time.Duration, version int64) Entry {
	now := time.Now()
	c := certtest.New(t, &x509.Certificate{DNSNames: []string{name}, NotBefore: now.Add(-90 * day), NotAfter: now.Add(left)}, nil)
	cert, key := certtest.PEM(&c)
	return Entry{Updated: version, Cert: cert, Key: key}
}

// expectWinner merges two entries on both nodes, and then exchanges the results as peers do.
func expectWinner(t *testing.T, what, id string, better, worse Entry) {
	t.Helper()
	a, b := State{id: better}, State{id: worse}
	for range 2 {
		a.Merge(b.Newer([]string{id}, map[string]int64{id: a[id].Updated}))
		b.Merge(a.Newer([]string{id}, map[string]int64{id: b[id].Updated}))
	}
	if !bytes.Equal(a[id].Key, better.Key) || !bytes.Equal(b[id].Key, better.Key) || a.digest() != b.digest() || a[id].Error != "" {
		t.Errorf("%s has replaced a better entry, or the nodes disagree:\n%+v\n%+v", what, a[id], b[id])
	}
	if a.Merge(State{id: worse}) || a.Merge(State{id: better}) {
		t.Errorf("%s: a repeated message has changed the state", what)
	}
}

func TestMergeKeepsTheBetterCertificate(t *testing.T) {
	valid := issuedEntry(t, testName, 60*day, 1)
	wrongKey, expired := issuedEntry(t, testName, 80*day, 9), issuedEntry(t, testName, -day, 9)
	wrongKey.Key, expired.Generation = expired.Key, 3
	for what, worse := range map[string]Entry{
		"a failure":            {Updated: 9, Failures: 1, Error: "rate limit", Retry: time.Now().Add(day)},
		"an order in progress": {Updated: 9, Ordering: time.Now()},
		"an earlier expiry":    issuedEntry(t, testName, 30*day, 9),
		"another name":         issuedEntry(t, "other.example", 80*day, 9),
		"another key":          wrongKey,
		"an expired one":       expired,
	} {
		expectWinner(t, what, testID, valid, worse)
	}
	replacement := issuedEntry(t, testName, 6*day, 2)
	replacement.Generation, valid.Updated = 1, 9
	expectWinner(t, "a withdrawn certificate", testID, replacement, valid)
}

func TestMergeKeepsTheEstablishedAccount(t *testing.T) {
	const id = "https://ca account::"
	account := func(e Entry) Entry {
		_, e.Key, _ = newKey()
		return e
	}
	expectWinner(t, "a newcomer", id, account(Entry{Updated: 1}), account(Entry{Updated: 9, Created: 9}))
	expectWinner(t, "an unregistered key", id, account(Entry{Updated: 5}), account(Entry{Updated: 9, Created: 1, Unregistered: true}))
	expectWinner(t, "a damaged key", id, account(Entry{Updated: 5}), Entry{Updated: 9, Key: []byte("x")})
	expectWinner(t, "a deactivated account", id, account(Entry{Updated: 5, Generation: 1}), account(Entry{Updated: 9, Created: 1}))
}

func TestStorageIsNeverOverwritten(t *testing.T) {
	path := filepath.Join(t.TempDir(), "acme.json")
	if err := (State{testID: issuedEntry(t, testName, 60*day, 1)}).save(path); err != nil {
		t.Fatal(err)
	}
	stored := filetest.Read(t, path)
	fail := func() *Manager {
		m := New(Options{File: path, Use: discardCertificates, Log: slog.New(slog.DiscardHandler)})
		m.update(testID, func(e *Entry) { e.Error = "failed" })
		return m
	}
	filetest.Chmod(t, path, 0o666)
	m := fail()
	if filetest.Read(t, path) != stored || m.StorageError() == nil {
		t.Errorf("a file that cannot be read was replaced, or not reported: %v", m.StorageError())
	}
	filetest.Chmod(t, path, 0o644)
	m.store(false)
	if s, err := load(path); err != nil || len(s[testID].Cert) == 0 || m.leaf(testID, testName) == nil || m.StorageError() != nil {
		t.Errorf("after the repair: %v, %v", s, err)
	}
	if err := os.Truncate(path, 100); err != nil {
		t.Fatal(err)
	}
	fail()
	if aside, _ := filepath.Glob(path + ".damaged-*"); len(aside) != 1 || len(filetest.Read(t, aside[0])) != 100 {
		t.Errorf("the damaged file was not kept: %q", aside)
	}
}

func TestPauseAfterSuccess(t *testing.T) {
	now := time.Now()
	for _, x := range []struct {
		age, left time.Duration
		early     bool
		want      time.Duration
	}{
		{time.Hour, 90 * day, false, minAdviceInterval},
		{time.Hour, 90 * day, true, 36 * time.Hour},
		{70 * day, 20 * day, false, 36 * time.Hour},
		{time.Hour, 20 * time.Minute, false, 10 * time.Minute},
		{time.Hour, time.Second, false, time.Minute},
	} {
		if got := pauseAfterSuccess(&x509.Certificate{NotBefore: now.Add(-x.age), NotAfter: now.Add(x.left)}, x.early, now); got != x.want {
			t.Errorf("%+v: got %s", x, got)
		}
	}
}
