package clientcert

import (
	"crypto/ed25519"
	"crypto/rand"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/asn1"
	"encoding/base64"
	"encoding/pem"
	"math/big"
	"strings"
	"testing"
	"time"

	"github.com/drover-lb/drover/internal/testutil/filetest"
)

func TestEveryRevocationTakesEffect(t *testing.T) {
	name := func(tag int, text string) []byte {
		b, _ := asn1.Marshal([]attributeSET{{{asn1.ObjectIdentifier{2, 5, 4, 3}, asn1.RawValue{Tag: tag, Bytes: []byte(text)}}}})
		return b
	}
	now, ca, unknown := time.Now(), name(asn1.TagUTF8String, "é a"), name(asn1.TagUTF8String, "b")
	list := func(issuer []byte, serial int64, extensions ...pkix.Extension) string {
		entries := []x509.RevocationListEntry{{SerialNumber: big.NewInt(serial), RevocationTime: now, ExtraExtensions: extensions}}
		b, err := x509.CreateRevocationList(rand.Reader,
			&x509.RevocationList{Number: big.NewInt(1), ThisUpdate: now, NextUpdate: now.Add(time.Hour), RevokedCertificateEntries: entries},
			&x509.Certificate{RawSubject: issuer, KeyUsage: x509.KeyUsageCRLSign, SubjectKeyId: []byte{1}}, ed25519.NewKeyFromSeed(make([]byte, 32)))
		if err != nil {
			t.Fatal(err)
		}
		return string(b)
	}
	text := func(der string) string {
		return string(pem.EncodeToMemory(&pem.Block{Type: "X509 CRL", Bytes: []byte(der)}))
	}
	indirect, _ := asn1.Marshal([]asn1.RawValue{{Class: asn1.ClassContextSpecific, Tag: 4, IsCompound: true, Bytes: ca}})
	der, other := list(ca, 1), text(list(ca, 2))
	for _, row := range []struct{ name, file, want string }{
		{"DER before PEM", der + other, "revoked"},
		{"DER after PEM", other + der + "\n", "revoked"},
		{"comments", "# first\n" + other + "0 second\n" + text(der) + "end\n", "revoked"},
		{"no line break", strings.TrimSpace(other) + text(der), "revoked"},
		{"T61String", list(name(asn1.TagT61String, "\xe9 a"), 1), "revoked"},
		{"BMPString", list(name(asn1.TagBMPString, "\x00\xe9\x00 \x00a"), 1), "revoked"},
		{"UniversalString", list(name(28, "\x00\x00\x00\xe9\x00\x00\x00 \x00\x00\x00a"), 1), "revoked"},
		{"case, spaces and composition", list(name(asn1.TagUTF8String, " E\u0301  A"), 1), "revoked"},
		{"indirect", list(unknown, 1, pkix.Extension{Id: oidCertificateIssuer, Value: indirect}), "revoked, warning"},
		{"other issuer", list(unknown, 1), "valid, warning"},
		{"other serial number", other, "valid"},
		{"no first line", text(der)[25:] + other, "error"},
		{"no last line", text(der)[:90] + other, "error"},
		{"bare base64", other + base64.StdEncoding.EncodeToString([]byte(der)), "error"},
		{"truncated DER", other + der[:50], "error"},
		{"UTF-16 after UTF-8", other + filetest.UTF16(text(der)), "error"},
		{"UTF-8 after UTF-16", filetest.UTF16(other) + text(der) + text(der), "error"},
		{"only a comment", "# none\n", "error"},
	} {
		r, err := ReadRevocations(filetest.Temp(t, "crl", row.file), []*x509.Certificate{{RawSubject: ca}})
		got := map[bool]string{true: "revoked", false: "valid"}[r.Revoked(&x509.Certificate{RawIssuer: ca, SerialNumber: big.NewInt(1)})]
		got += strings.Repeat(", warning", len(r.Warnings(now)))
		if err != nil {
			got = "error"
		} else if len(r.Warnings(now.Add(2*time.Hour))) == len(r.Warnings(now)) {
			t.Errorf("%s: no warning after the expiry", row.name)
		}
		if got != row.want {
			t.Errorf("%s: got %s (%v), want %s", row.name, got, err, row.want)
		}
	}
	old, err := ReadRevocations(filetest.Temp(t, "crl", other), nil)
	if err != nil {
		t.Fatal(err)
	}
	for name, file := range map[string]string{
		"text before PEM":      "\x01 junk\n" + text(der),
		"PEM after half a PEM": text(der)[:90] + text(der),
		"half a PEM after PEM": text(der) + text(der)[:90],
		"DER between damage":   der[:50] + der + der[:50],
	} {
		old.path = filetest.Temp(t, "crl", file)
		r := old.WithReadableLists()
		for serial, want := range map[int64]bool{1: true, 2: true, 3: false} {
			if r.Revoked(&x509.Certificate{RawIssuer: ca, SerialNumber: big.NewInt(serial)}) != want {
				t.Errorf("%s: serial number %d is not revoked = %v", name, serial, want)
			}
		}
	}
}
