package configcheck

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestCheckReadsTheFilesOfSinks(t *testing.T) {
	dir := t.TempDir()
	file := func(name, content string, mode os.FileMode) string {
		path := filepath.Join(dir, name)
		if err := os.WriteFile(path, []byte(content), mode); err != nil {
			t.Fatal(err)
		}
		return path
	}
	file("loose", "x", 0o644)
	file("good", "x", 0o600)
	for keys, want := range map[string]string{
		`webhook: "http://a/", secret_file: good`:                                 "",
		`webhook: "http://a/", secret_file: none`:                                 "warning: director: notify: webhook: open " + dir + "/none: no such file or directory",
		`webhook: "http://a/", secret_file: loose`:                                "director: notify: webhook: " + dir + "/loose: mode 0644 lets others read or write it, must be 0600, or 0640 at most",
		`webhook: "https://a/", ca: good`:                                         "director: notify: webhook: " + dir + "/good: contains no PEM certificate",
		`mail: {smtp_server: a, email_from: a@b, email_to: a@b, auth_file: good}`: "director: notify: mail: " + dir + "/good: the first line is not USER:PASSWORD",
	} {
		path := file("director.yaml", "director: {notify: [{"+keys+"}]}\nvips: []\nservices: []\n", 0o600)
		f, _, err := Describe(path, "")
		got := ""
		switch {
		case err != nil:
			got = strings.TrimPrefix(err.Error(), path+": ")
		case len(f.Warnings) > 0:
			got = "warning: " + strings.TrimPrefix(f.Warnings.Error(), path+":1:1: ")
		}
		if got != want {
			t.Errorf("%s\n got %s\nwant %s", keys, got, want)
		}
	}
}
