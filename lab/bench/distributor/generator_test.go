package main

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/drover-lb/drover/internal/testutil/certtest"
)

// The clients talk to the generator's own servers, without a proxy.
func TestGeneratorCountsOnlyCorrectResponses(t *testing.T) {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		t.Fatal(err)
	}
	var certificate tls.Certificate
	if certificate, err = certtest.Sign(&x509.Certificate{DNSNames: []string{"localhost"}}, key, nil); err != nil {
		t.Fatal(err)
	}
	g, err := newGenerator(certificate)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = g.close() })
	unary, streams, root := grpcClients(false), grpcClients(true), []string{"/"}
	unary.tls, streams.tls = false, false
	for name, tc := range map[string]struct {
		workload *workload
		port     int
		rate     float64
		correct  bool
	}{
		"fixed rate":     {&workload{connections: 4, paths: root, size: len(small)}, g.plain, 4000, true},
		"TLS":            {&workload{connections: 2, tls: true, paths: root, size: len(sitePage())}, g.secure, 0, true},
		"gRPC":           {unary, g.h2, 0, true},
		"gRPC streams":   {streams, g.h2, 0, true},
		"wrong size":     {&workload{connections: 1, paths: root, size: len(small) + 1}, g.plain, 0, false},
		"not compressed": {&workload{connections: 1, paths: root, size: len(small), compressed: true}, g.plain, 0, false},
	} {
		s, err := g.measure(t.Context(), tc.workload, tc.port, os.Getpid(), tc.rate, 20*time.Millisecond)
		if (err == nil) != tc.correct || tc.correct && (s.Rate <= 0 || s.Bytes <= 0) {
			t.Errorf("%s: got %+v, %v", name, s, err)
		}
	}
}

func TestTablesShowNoFigureThatWasNotMeasured(t *testing.T) {
	var out strings.Builder
	tab := &table{Samples: map[string][]sample{"other": {{Rate: 5, CPU: 2e-6, Busy: 1, P50: 0.25, Bytes: 7}}}}
	tab.print(&out, []*proxy{{name: "other"}})
	if got, want := strings.Join(strings.Fields(out.String()), " "), "other 5 2.0 1.00 - 1.00 250.00 - 7 0.00"; !strings.HasSuffix(got, want) {
		t.Errorf("got %q, want the last row %q", got, want)
	}
}
