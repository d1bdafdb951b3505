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

// Each rule protects the path as it is written, or closes the site.
func TestEncodingsOfAPatternFile(t *testing.T) {
	for content, want := range map[string][2]string{
		"# f\xfcr\n/büro\n": {"a /", "403"},
		"/b\xfcro\n":        {"501", "501"},
		"/a\n\x00\x00":      {"501", "501"},
	} {
		path := filetest.Temp(t, "paths", content)
		f, text := imported(t, "listen a\n mode http\n bind :80\n http-request deny if { path -f "+path+" }\n server s 10.0.0.1:80\n")
		if got := [2]string{outcome(f, "80 GET a/", "10.1.1.1"), outcome(f, "80 GET a/büro", "10.1.1.1")}; got != want {
			t.Errorf("%q: got %s, want %s\n%s", content, got, want, text)
		}
	}
}

func TestBodyThatIsNotUTF8IsReported(t *testing.T) {
	path := filetest.Temp(t, "page", "gr\xfcn")
	_, text := imported(t, "listen a\n mode http\n bind :80\n http-request return status 200 content-type text/plain file "+path+"\n")
	if !strings.Contains(text, "not UTF-8") || strings.Contains(text, "body:") {
		t.Error(text)
	}
}
