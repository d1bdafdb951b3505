package message

import (
	"path"
	"reflect"
	"strings"
	"testing"
)

func TestAlike(t *testing.T) {
	for name, want := range map[string]bool{"REMOTE_USER": true, "remote.user": true, "remote0user": false, "remote": false} {
		if Alike([]byte(name), "remote-user") != want {
			t.Errorf("%s: want %v", name, want)
		}
	}
}

func FuzzMatches(f *testing.F) {
	for _, seed := range [][2]string{{"X_a", "*_*"}, {"x-a", "*_*"}, {"X-B3-Id", "x-b3-*"}, {"aab", "*ab"}, {"a", "a**"}, {"ab", "a"}} {
		f.Add(seed[0], seed[1])
	}
	f.Fuzz(func(t *testing.T, name, pattern string) {
		if strings.ContainsFunc(name+pattern, func(c rune) bool { return c > '~' || strings.ContainsRune(`/?[\`, c) }) {
			t.Skip()
		}
		pattern = strings.ToLower(pattern)
		if want, _ := path.Match(pattern, strings.ToLower(name)); Matches([]byte(name), pattern) != want {
			t.Errorf("%q and %q: want %v", name, pattern, want)
		}
	})
}

func TestPackedRequestIsEqual(t *testing.T) {
	r := Request{Method: []byte("PUT"), Target: []byte("/"), Host: []byte{}, Length: Unknown, Body: true, Upgrade: true}
	r.Fields = []Field{
		{Name: []byte("A"), Value: []byte(strings.Repeat("v", 300)), Flags: Hop | Sensitive},
		{Name: []byte("B"), Value: []byte{}, Line: []byte("B:\r\n")},
	}
	var got Request
	got.Unpack(r.Pack(nil))
	if !reflect.DeepEqual(got, r) {
		t.Errorf("got %+v, want %+v", got, r)
	}
}
