package passwords

import (
	"bytes"
	"testing"

	"github.com/drover-lb/drover/internal/testutil/filetest"
	"github.com/drover-lb/drover/internal/textfile"
)

// The first line of a user applies, and line endings do not matter.
func FuzzParse(f *testing.F) {
	f.Add([]byte("# users\nann:{SHA}AAAAAAAAAAAAAAAAAAAAAAAAAAA=:comment\nann:$apr1$salt$aaaaaaaaaaaaaaaaaaaaaa\n"))
	f.Add([]byte("bob:$2y$05$" + string(bytes.Repeat([]byte("a"), 53))))
	f.Add([]byte("eve:$5$rounds=1000$salt$" + string(bytes.Repeat([]byte("a"), 43))))
	f.Add([]byte("joe:{SSHA}AAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAA\n:x"))
	f.Add([]byte(filetest.UTF16("ann:" + hashes["sha"])))
	f.Add([]byte("\xff\xfeann:" + hashes["sha"]))
	f.Fuzz(func(t *testing.T, content []byte) {
		users, err := Parse(content)
		if err != nil {
			return
		}
		text := textfile.DecodeAny(content)
		text = append([]byte("\n"), text...) // invalid UTF-16 must not become valid by repetition
		twice, err := Parse(bytes.ReplaceAll(bytes.Repeat(text, 2), []byte("\n"), []byte("\r\n")))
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

func TestEncodings(t *testing.T) {
	line := "ann:" + hashes["sha"] + "\r\n"
	for name, text := range map[string]string{
		"byte-order mark":   "\ufeff" + line,
		"concatenated":      "\ufeff# users\n\ufeff" + line,
		"a Latin-1 comment": "\ufeff" + line + "# f\xfcr\n",
		"UTF-16":            filetest.UTF16(line),
	} {
		t.Run(name, func(t *testing.T) {
			if users, err := Parse([]byte(text)); err != nil || users.by["ann"].hash != hashes["sha"] {
				t.Errorf("got %+v, %v", users, err)
			}
		})
	}
}
