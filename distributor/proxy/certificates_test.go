package proxy

import (
	"crypto"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/rsa"
	"crypto/tls"
	"crypto/x509"
	"math/big"
	"net"
	"testing"
	"time"

	"github.com/drover-lb/drover/internal/testutil/certtest"
)

// Each client gets a certificate for the requested name: the cheapest one that it supports.
func TestCertificatesByName(t *testing.T) {
	t.Parallel()
	small, err := rsa.GenerateKey(rand.Reader, 2048)
	if err != nil {
		t.Fatal(err)
	}
	curve, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		t.Fatal(err)
	}
	var list []tls.Certificate
	for i, of := range []struct {
		key   crypto.Signer
		names []string
	}{
		{small, []string{"first.example"}},
		{curve, []string{"first.example"}},
		{small, []string{"both.example", "www.both.example"}},
		{curve, []string{"Both.Example"}},
		{curve, []string{"*.wild.example"}},
		{small, []string{"late.wild.example"}},
		{small, []string{"early.other.example"}},
		{curve, []string{"*.other.example"}},
	} {
		cert, err := certtest.Sign(&x509.Certificate{SerialNumber: big.NewInt(int64(i)), DNSNames: of.names}, of.key, nil)
		if err != nil {
			t.Fatal(err)
		}
		list = append(list, cert)
	}
	server := &tls.Config{GetCertificate: newCertificates(list).of}
	for _, row := range []struct {
		name         string
		modern, rsas int64 // indexes of the expected certificates for clients that support all algorithms, and only RSA
	}{
		{"", 1, 0},
		{"unknown.example", 1, 0},
		{"both.example", 3, 2},
		{"BOTH.example", 3, 2},
		{"www.both.example", 2, 2},
		{"a.wild.example", 4, -1},
		{"late.wild.example", 4, -1}, // the wildcard comes first in the configuration
		{"early.other.example", 6, 6},
		{"a.b.other.example", 1, 0},
	} {
		for _, old := range []bool{false, true} {
			client := &tls.Config{ServerName: row.name, InsecureSkipVerify: true}
			want := row.modern
			if old {
				want = row.rsas
				client.MaxVersion, client.CipherSuites = tls.VersionTLS12, []uint16{tls.TLS_ECDHE_RSA_WITH_AES_128_GCM_SHA256}
			}
			a, b := net.Pipe()
			go tls.Server(b, server).Handshake()
			c, got := tls.Client(a, client), int64(-1)
			c.SetDeadline(time.Now().Add(20 * time.Second))
			if err := c.Handshake(); err == nil {
				got = c.ConnectionState().PeerCertificates[0].SerialNumber.Int64()
			}
			a.Close()
			if got != want {
				t.Errorf("%q, only RSA: %v: got certificate %d, want %d", row.name, old, got, want)
			}
		}
	}
}
