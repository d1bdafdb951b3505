package acme

import (
	"bytes"
	"net/http"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/letsencrypt/pebble/v2/wfe"

	"github.com/drover-lb/drover/internal/conf/distconf"
)

// accountStatus returns the status that the authority has for the account of a key.
func (a *authority) accountStatus(t *testing.T, encoded []byte) string {
	t.Helper()
	key, err := decodeKey(encoded)
	if err != nil {
		t.Fatal(err)
	}
	account, err := a.store.GetAccountByKey(key.Public())
	if err != nil || account == nil {
		t.Fatalf("no account: %v", err)
	}
	return account.Status
}

func TestLeakedAccountIsReplaced(t *testing.T) {
	var refusing atomic.Bool
	a := startAuthority(t, "", func(w http.ResponseWriter, r *http.Request) bool {
		refuse := refusing.Load() && strings.HasPrefix(r.URL.Path, "/my-account")
		if refuse {
			http.Error(w, "no", http.StatusBadRequest)
		}
		return refuse
	})
	m := manage(t, a.site(testName))
	settled(t, m)
	directory := a.URL + wfe.DirectoryPath
	id := accountID(&distconf.ACME{Directory: directory})
	leaked := m.entry(id)

	refusing.Store(true)
	if _, err := m.ReplaceAccounts(t.Context()); err == nil || !bytes.Equal(m.entry(id).Key, leaked.Key) {
		t.Fatalf("the key of an account that is still valid is lost: %v", err)
	}
	refusing.Store(false)

	for range 2 {
		old := m.entry(id).Key
		if got, err := m.ReplaceAccounts(t.Context()); err != nil || !slices.Equal(got, []string{directory}) {
			t.Fatalf("replaced at %v: %v", got, err)
		}
		m.Merge(State{id: leaked}) // from a peer
		if was, is := a.accountStatus(t, old), a.accountStatus(t, m.entry(id).Key); was != "deactivated" || is != "valid" {
			t.Errorf("the old account is %s, and the new one %s", was, is)
		}
	}
	serve(t, m, a.site(testName+", new.site.example"))
	for _, s := range settled(t, m) {
		if s.Expires.IsZero() {
			t.Errorf("the new account gets no certificate: %+v", s)
		}
	}
}
