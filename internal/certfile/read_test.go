package certfile

import (
	"crypto"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/rsa"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"errors"
	"strings"
	"testing"

	"github.com/drover-lb/drover/internal/testutil/certtest"
	"github.com/drover-lb/drover/internal/testutil/filetest"
)

func authority(t *testing.T, name string, parent *tls.Certificate, permitted ...string) *tls.Certificate {
	template := &x509.Certificate{Subject: pkix.Name{CommonName: name}, IsCA: true, BasicConstraintsValid: true}
	template.PermittedDNSDomains = permitted
	return new(certtest.New(t, template, parent))
}

func TestKeyPair(t *testing.T) {
	text := func(c *tls.Certificate) (string, string) {
		cert, key := certtest.PEM(c)
		return string(cert), string(key)
	}
	rootCA := authority(t, "root", nil)
	issuerCA := authority(t, "issuer", rootCA)
	leaf := certtest.New(t, &x509.Certificate{DNSNames: []string{"a"}}, issuerCA)
	root, otherKey := text(rootCA)
	issuer, _ := text(issuerCA)
	site, key := text(&leaf)
	lines := strings.SplitAfter(issuer, "\n")
	trusted := pem.EncodeToMemory(&pem.Block{Type: "TRUSTED CERTIFICATE", Bytes: append(leaf.Certificate[0], 0x30, 0)})
	for name, x := range map[string]struct {
		cert, key string
		length    int // of the usable chain
		err       string
	}{
		"whole":           {site + issuer, key, 2, ""},
		"one file":        {key + site + issuer, key + site + issuer, 2, ""},
		"byte-order mark": {site + "\ufeff" + issuer, key, 2, ""},
		"indented":        {site + "  " + strings.Join(lines, "  "), key, 2, ""},
		"CRLF":            {strings.ReplaceAll(site+issuer, "\n", "\r\n"), key, 2, ""},
		"run together":    {strings.TrimSpace(site) + strings.TrimSpace(issuer) + root, key, 3, ""},
		"trusted":         {string(trusted) + issuer, key, 2, ""},
		"cut off":         {site + strings.Join(lines[:3], ""), key, 1, "1 of its PEM blocks"},
		"no beginning":    {site + strings.Join(lines[1:], "") + root, key, 2, "1 of its PEM blocks"},
		"a missing line":  {site + strings.Replace(issuer, lines[2], "", 1), key, 1, "1 of its PEM blocks"},
		"reversed":        {issuer + site, key, 0, "wrong order"},
		"DER":             {string(leaf.Certificate[0]), key, 0, "certificate in DER format"},
		"PKCS#12":         {"\x30\x05\x02\x01\x03\x30\x00", key, 0, "PKCS#12"},
		"encrypted":       {site, strings.ReplaceAll(key, "PRIVATE", "ENCRYPTED PRIVATE"), 0, "passphrase"},
		"swapped":         {key, site, 0, "contains no certificate, but a block of type PRIVATE KEY"},
		"invalid key":     {site, strings.ReplaceAll(site, "CERTIFICATE", "PRIVATE KEY"), 0, "key: the key is damaged, or is not RSA"},
		"invalid leaf":    {strings.ReplaceAll(key, "PRIVATE KEY", "CERTIFICATE"), key, 0, "cert: the certificate is damaged"},
		"another key":     {site + lines[0], otherKey, 0, "does not match"},
	} {
		pair, err := KeyPair(filetest.Temp(t, "cert", x.cert), filetest.Temp(t, "key", x.key))
		if len(pair.Certificate) != x.length || (err == nil) != (x.err == "") || err != nil && !strings.Contains(err.Error(), x.err) {
			t.Errorf("%s: got %d certificates and %v", name, len(pair.Certificate), err)
		}
		if d, damaged := errors.AsType[*DamageError](err); damaged != (x.length > 0 && x.err != "") || damaged && d.NoIssuer != (x.length == 1) {
			t.Errorf("%s: got %#v", name, err)
		}
	}
}

func TestShortKeys(t *testing.T) {
	t.Setenv("GODEBUG", "rsa1024min=0")
	rsa512, rsaErr := rsa.GenerateKey(rand.Reader, 512)
	p224, ecErr := ecdsa.GenerateKey(elliptic.P224(), rand.Reader)
	if err := errors.Join(rsaErr, ecErr); err != nil {
		t.Fatal(err)
	}
	for _, short := range []crypto.Signer{rsa512, p224} {
		der, err := x509.CreateCertificate(rand.Reader, &x509.Certificate{}, &x509.Certificate{}, short.Public(), short)
		if err != nil {
			t.Fatal(err)
		}
		cert, key := certtest.PEM(&tls.Certificate{Certificate: [][]byte{der}, PrivateKey: short})
		path := filetest.Temp(t, "key", string(cert)+string(key))
		if _, err := KeyPair(path, path); err == nil || !strings.Contains(err.Error(), "key: the key is too short") {
			t.Errorf("%T: %v", short, err)
		}
	}
}

func TestVerifyServer(t *testing.T) {
	ca, constrained := authority(t, "ca", nil), authority(t, "constrained", nil, "example.org")
	issue := func(ca *tls.Certificate, names ...string) *x509.Certificate {
		return certtest.New(t, &x509.Certificate{Subject: pkix.Name{CommonName: "app"}, DNSNames: names}, ca).Leaf
	}
	pinned := issue(nil)
	roots := Pool([]*x509.Certificate{ca.Leaf, constrained.Leaf, pinned})
	for _, x := range []struct {
		what string
		leaf *x509.Certificate
		name string
		ok   bool
	}{
		{"alternative name", issue(ca, "www"), "www", true},
		{"common name in addition to an alternative name", issue(ca, "www"), "app", false},
		{"only a common name", issue(ca), "app", true},
		{"another common name", issue(ca), "www", false},
		{"pinned", pinned, "app", true},
		{"unknown issuer", issue(nil), "app", false},
		{"outside of the name constraints", issue(constrained), "app", false},
		{"no name", issue(ca, "www"), "", false},
	} {
		if err := VerifyServer([]*x509.Certificate{x.leaf}, roots, x.name); (err == nil) != x.ok {
			t.Errorf("%s: got %v", x.what, err)
		}
	}
}
