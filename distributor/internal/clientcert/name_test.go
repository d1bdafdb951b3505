package clientcert

import (
	"crypto/x509"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/drover-lb/drover/internal/conf/distconf"
	"github.com/drover-lb/drover/internal/testutil/filetest"
	"github.com/drover-lb/drover/internal/testutil/tooltest"
)

func TestSubjectsAsOpenSSLPrintsThem(t *testing.T) {
	tooltest.Path(t, "openssl")
	openssl := func(args ...string) string {
		out, err := exec.CommandContext(t.Context(), "openssl", args...).Output()
		if err != nil {
			t.Fatalf("openssl %q: %v", args, err)
		}
		return strings.TrimSuffix(string(out), "\n")
	}
	path := filepath.Join(t.TempDir(), "cert")
	for _, subject := range []string{
		"/DC=com/DC=example/CN=Users/CN=alice",
		"/C=DE/O=Example, Inc./OU=Staff/OU=Berlin/CN=bob/emailAddress=bob@example.com",
		"/O=a/UID=7+CN=b/serialNumber=12/GN=Jörg",
		`/CN=#a\+b<c>;"d"\\=e /O= x`,
		"/CN=line\nbreak",
	} {
		openssl("req", "-x509", "-newkey", "ed25519", "-nodes", "-keyout", path+".key", "-out", path, "-outform", "der", "-utf8",
			"-multivalue-rdn", "-subj", subject)
		c, err := x509.ParseCertificate([]byte(filetest.Read(t, path)))
		if err != nil {
			t.Fatal(err)
		}
		want := strings.TrimPrefix(openssl("x509", "-inform", "der", "-in", path, "-noout", "-subject", "-nameopt", "RFC2253"), "subject=")
		if got := string(New(c).Append(nil, distconf.OfCertificateSubject)); got != want {
			t.Errorf("got  %s\nwant %s", got, want)
		}
	}
}
