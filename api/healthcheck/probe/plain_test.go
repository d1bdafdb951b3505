package probe

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"testing"
	"time"
)

// A reason that quotes a server, including its certificate, is a single printable line.
func TestPlain(t *testing.T) {
	names := x509.HostnameError{Certificate: &x509.Certificate{DNSNames: []string{"a\x1b[2J\x07", "b\n"}}, Host: "web"}
	for _, tc := range []struct {
		err  error
		want string
	}{
		{&tls.CertificateVerificationError{Err: names}, "x509: certificate is valid for a [2J , b , not web"},
		{errors.New("the greeting is \x1b[31m554 no\r\n"), "the greeting is  [31m554 no"},
	} {
		if got := plain(t.Context(), tc.err, time.Second); got.Error() != tc.want {
			t.Errorf("%q, want %q", got, tc.want)
		}
	}
}
