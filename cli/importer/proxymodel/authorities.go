package proxymodel

import (
	"crypto/x509"
	"encoding/pem"
	"slices"

	"github.com/drover-lb/drover/internal/certfile"
	"github.com/drover-lb/drover/internal/textfile"
)

// NoteAuthorities reports a file for client_auth that a distributor rejects, such as one that also has a private key.
func NoteAuthorities(file string, by *Statement) {
	if _, err := textfile.ReadFile(file, textfile.MaxFile); err != nil { // it may be on another host
		return
	}
	if _, err := certfile.Authorities(file, true); err != nil {
		by.Approximate("a distributor does not start until the certificates have a file of their own: " + err.Error())
	}
}

// ReadCertificate returns the first certificate in a file, or nil.
func ReadCertificate(file string) *x509.Certificate {
	rest, _ := certfile.ReadPEM(file) // the file may exist only on the old host
	for {
		var block *pem.Block
		block, rest = pem.Decode(rest)
		if block == nil {
			return nil
		}
		if c, err := x509.ParseCertificate(block.Bytes); err == nil {
			return c
		}
	}
}

// NoteSelection reports a certificate other than the first one of a listener, if a distributor would not select it for one of the names.
func NoteSelection(file string, by *Statement, names ...string) {
	c := ReadCertificate(file)
	lacks := func(name string) bool { return IsHostName(name) && c.VerifyHostname(name) != nil }
	if c != nil && (len(c.DNSNames) == 0 || slices.ContainsFunc(names, lacks)) {
		by.Differs(file + " is only selected by its subject alternative names; other names get another certificate")
	}
}
