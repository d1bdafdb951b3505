package passwords

import (
	"bytes"
	"testing"
)

// The first line of a user applies, and line endings do not matter.
func FuzzParse(f *testing.F) {
	f.Add([]byte("# users\nann:{SHA}AAAAAAAAAAAAAAAAAAAAAAAAAAA=:comment\nann:$apr1$salt$aaaaaaaaaaaaaaaaaaaaaa\n"))
	f.Add([]byte("bob:$2y$05$" + string(bytes.Repeat([]byte("a"), 53))))
	f.Add([]byte("eve:$5$rounds=1000$salt$" + string(bytes.Repeat([]byte("a"), 43))))
	f.Add([]byte("joe:{SSHA}AAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAA\n:x"))
	f.Fuzz(func(t *testing.T, content []byte) {
		users, err := Parse(content)
		if err != nil {
			return
		}
		twice, err := Parse(bytes.ReplaceAll(bytes.Join([][]byte{content, content}, []byte("\n")), []byte("\n"), []byte("\r\n")))
		if err != nil || twice.Len() != users.Len() {
			t.Fatalf("repeated with CRLF: %v, %v", twice, err)
		}
		for name, u := range users.by {
			if u.match == nil || users.unknown.match == nil || twice.by[name].hash != u.hash {
				t.Errorf("user %q: %+v, but %+v if the file is repeated", name, u, twice.by[name])
			}
		}
	})
}
