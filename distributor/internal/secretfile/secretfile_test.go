package secretfile

import (
	"crypto/x509"
	"encoding/base64"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/drover-lb/drover/internal/testutil/certtest"
	"github.com/drover-lb/drover/internal/testutil/filetest"
	"github.com/drover-lb/drover/internal/textfile"
)

func kindOf(t *testing.T, s Set, path string) string {
	b, file, err := textfile.ReadFileInfo(path, textfile.MaxFile)
	if err != nil {
		t.Fatal(err)
	}
	return s.Kind(file, b)
}

func TestContent(t *testing.T) {
	dir, cert := t.TempDir(), certtest.New(t, &x509.Certificate{}, nil)
	certtest.Write(t, &cert, dir+"/cert", dir+"/key")
	key := filetest.Read(t, dir+"/key")
	der, err := x509.MarshalPKCS8PrivateKey(cert.PrivateKey)
	if err != nil {
		t.Fatal(err)
	}
	encode := func(s string) string { return base64.StdEncoding.EncodeToString([]byte(s)) }
	ring := encode(strings.Repeat("k", 32))
	for name, tc := range map[string]struct {
		content string
		mode    fs.FileMode
		want    string
	}{
		"page":               {"<h1>Sorry</h1><img src=\"data:image/png;base64,\n" + ring + "\n\">", 0o600, ""},
		"empty page":         {"", 0o600, ""},
		"short text":         {"admin only", 0o644, ""},
		"certificate":        {filetest.Read(t, dir+"/cert"), 0o644, ""},
		"cluster key":        {"# keys\r\n" + ring + "\r\n", 0o644, clusterKey},
		"key in UTF-16":      {filetest.UTF16(ring), 0o600, clusterKey},
		"key after a chain":  {filetest.Read(t, dir+"/cert") + key, 0o644, privateKey},
		"key in DER":         {string(der), 0o644, privateKey},
		"key of SSH":         {"-----BEGIN OPENSSH PRIVATE KEY-----\n", 0o600, privateKey},
		"ACME storage":       {`{"a": {"key":"` + encode(key) + `"}}`, 0o600, privateKey},
		"specification":      {`{"version":"3.17","content":"routes: []"}`, 0o600, specification},
		"plain token":        {"root x\nadmin ci 0123456789abcdef\n", 0o640, users},
		"hashed token":       {"admin ci sha256 " + strings.Repeat("ab", 32), 0o644, users},
		"token":              {"drover_" + strings.Repeat("A", 26) + "\n", 0o644, users},
		"hashes of htpasswd": {"ann:$2y$05$" + strings.Repeat("a", 53), 0o644, users},
	} {
		path := filetest.Temp(t, "file", tc.content)
		filetest.Chmod(t, path, tc.mode)
		if got := kindOf(t, nil, path); got != tc.want {
			t.Errorf("%s: got %q, want %q", name, got, tc.want)
		}
	}
}

func TestLinks(t *testing.T) {
	path := filetest.Temp(t, "tickets", "no content that gives it away")
	for name, link := range map[string]func(string, string) error{"symbolic": os.Symlink, "hard": os.Link} {
		page := filepath.Join(filepath.Dir(path), name)
		if err := link(path, page); err != nil {
			t.Fatal(err)
		}
		if got := kindOf(t, Set{path: clusterKey}, page); got != clusterKey {
			t.Errorf("%s link: got %q", name, got)
		}
	}
}
