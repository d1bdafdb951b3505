package access

import (
	"crypto/sha256"
	"slices"
	"strings"
	"testing"
)

func FuzzParseUsers(f *testing.F) {
	f.Add("# users\r\nadmin ann 0123456789abcdef\r\n\r\nviewer certificate\n")
	f.Add("deployer:web,pool=app ci sha256 " + strings.Repeat("ab", sha256.Size))
	f.Add("admin ann short\n")
	f.Add("viewer bob\nadmin bob\n")
	f.Fuzz(func(t *testing.T, text string) {
		accounts, err := ParseUsers("users", text)
		if err != nil && (accounts != nil || !strings.HasPrefix(err.Error(), "users:")) {
			t.Fatalf("%d accounts with the error %q", len(accounts), err)
		}
		names := make(map[string]bool)
		for _, a := range accounts {
			role, scope, err := ParseGrant(a.Grant())
			switch {
			case err != nil || role != a.Role || !slices.Equal(scope, a.Scope):
				t.Errorf("the grant %q does not parse to itself: %v", a.Grant(), err)
			case a.Role == Deployer && len(a.Scope) == 0:
				t.Errorf("the deployer %q has no scope", a.Name)
			case a.HasToken(sha256.Sum256(nil)):
				t.Errorf("%q accepts an empty token", a.Name)
			case names[a.Name]:
				t.Errorf("%q has two accounts", a.Name)
			}
			names[a.Name] = true
		}
	})
}

// Each line that drover token prints admits exactly that user, with that grant.
func FuzzNewToken(f *testing.F) {
	f.Add("admin", "ann")
	f.Add("deployer:web,pool=app", "#ci")
	f.Add("viewer", "bob\nadmin eve")
	f.Add("deployer:a\u00a0b", "x")
	f.Fuzz(func(t *testing.T, grant, name string) {
		token, line, err := NewToken(grant, name)
		if err != nil {
			return
		}
		got, err := ParseUsers("users", line)
		if err != nil || len(got) != 1 || got[0].Name != name || got[0].Grant() != grant || !got[0].HasToken(sha256.Sum256([]byte(token))) {
			t.Errorf("%q parses to %+v, %v", line, got, err)
		}
	})
}
