package haproxy

import (
	"strings"
	"testing"

	"github.com/drover-lb/drover/internal/testutil/filetest"
)

func TestHiddenFilesAreIgnored(t *testing.T) {
	dir := t.TempDir()
	filetest.Write(t, dir+"/a.cfg", "listen a\n mode http\n bind :443 ssl crt "+dir+"/crt\n server s 10.0.0.1:80\n")
	for _, name := range []string{".old.cfg", "directory.cfg/a.cfg", "crt/.old.pem", "crt/a.pem"} {
		filetest.Write(t, dir+"/"+name, "\x00")
	}
	s, err := Read(dir)
	if err != nil {
		t.Fatal(err)
	}
	out, _, err := s.Document()
	if text := string(out); err != nil || !strings.Contains(text, "a.pem") || strings.Contains(text, ".old.pem") {
		t.Errorf("%v\n%s", err, text)
	}
}

// If the path were read as Latin-1, the rule would not protect it.
func TestPatternFileWithTwoEncodings(t *testing.T) {
	path := filetest.Temp(t, "paths", "# f\xfcr\n/büro\n")
	f, text := imported(t, "listen a\n mode http\n bind :80\n http-request deny if { path -f "+path+" }\n server s 10.0.0.1:80\n")
	if got := outcome(f, "80 GET a/", "10.1.1.1"); got != "501" {
		t.Errorf("got %s, want 501\n%s", got, text)
	}
}
