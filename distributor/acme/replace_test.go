package acme

import (
	"bytes"
	"testing"
	"time"

	"github.com/letsencrypt/pebble/v2/wfe"

	"github.com/drover-lb/drover/internal/testutil/polltest"
)

func TestForceReplacesAValidCertificate(t *testing.T) {
	a := startAuthority(t, "", nil)
	m := manage(t, a.site(testName))
	settled(t, m)
	id := a.URL + wfe.DirectoryPath + " " + testName
	leaked := m.entry(id)
	for name, force := range map[string]bool{"": true, testName: false} {
		if names, err := m.Retry(name, force); len(names) > 0 || err != nil {
			t.Fatalf("Retry(%q, %t) orders %v: %v", name, force, names, err)
		}
	}
	if _, err := m.Retry(testName, true); err != nil {
		t.Fatal(err)
	}
	polltest.Until(t, "the key is replaced", func() bool { return !bytes.Equal(m.entry(id).Key, leaked.Key) })
	m.Merge(State{id: leaked}) // from a peer
	if s, e := settled(t, m)[0], m.entry(id); e.Replace || bytes.Equal(e.Key, leaked.Key) || time.Until(s.Next) < day {
		t.Errorf("the replacement is not final: %+v", s)
	}
}
