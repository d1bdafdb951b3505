package proxy

import (
	"crypto/rsa"
	"crypto/tls"
	"slices"
	"strings"
)

// certificates selects a certificate by server name. crypto/tls would check all certificates of a listener one after another.
type certificates struct {
	names map[string]*sameName // the keys of wildcards begin with "*."
	other *sameName            // for unknown names, and clients without SNI
}

// sameName has the certificates of the best rank for one name. A client gets the first one that it supports. Certificates with cheaper
// signatures come first.
type sameName struct {
	first int // index of the first one in the configuration
	rank  rank
	all   []*tls.Certificate
}

// rank orders certificates for the same name. The lowest one is used.
type rank uint8

const (
	rankValid    rank = iota
	rankExpiring      // a file or a stand-in that ACME replaces
	rankInvalid       // expired, or not valid yet
)

// newCertificates indexes a list that is not empty. ranks has the rank of each certificate, or is empty if all are valid.
func newCertificates(list []tls.Certificate, ranks ...rank) *certificates {
	c := &certificates{names: map[string]*sameName{}, other: &sameName{all: []*tls.Certificate{&list[0]}}}
	for i := range list {
		r := rankValid
		if len(ranks) > 0 {
			r = ranks[i]
		}
		for _, name := range list[i].Leaf.DNSNames {
			name = strings.ToLower(name)
			if n := c.names[name]; n == nil || r < n.rank {
				c.names[name] = &sameName{first: i, rank: r}
			}
			if n := c.names[name]; n.rank == r {
				n.all = append(n.all, &list[i])
			}
		}
	}
	for _, n := range c.names {
		slices.SortStableFunc(n.all, func(a, b *tls.Certificate) int { return costOf(a) - costOf(b) })
	}
	if names := list[0].Leaf.DNSNames; len(names) > 0 {
		c.other = c.names[strings.ToLower(names[0])]
	}
	return c
}

// before reports whether n takes precedence over other, which may be nil.
func (n *sameName) before(other *sameName) bool {
	return other == nil || n.rank < other.rank || n.rank == other.rank && n.first < other.first
}

// costOf ranks certificates by the cost of a signature: RSA takes more than ten times as long as ECDSA.
func costOf(c *tls.Certificate) int {
	if _, ok := c.Leaf.PublicKey.(*rsa.PublicKey); ok {
		return 1
	}
	return 0
}

// of returns the certificate for a client. It is never nil.
func (c *certificates) of(hello *tls.ClientHelloInfo) (*tls.Certificate, error) {
	name := strings.ToLower(strings.TrimSuffix(hello.ServerName, "."))
	found := c.names[name]
	if i := strings.IndexByte(name, '.'); i > 0 {
		if w := c.names["*"+name[i:]]; w != nil && w.before(found) {
			found = w
		}
	}
	if found == nil {
		found = c.other
		any := *hello
		any.ServerName = "" // accept any name
		hello = &any
	}
	for _, cert := range found.all[:len(found.all)-1] {
		if hello.SupportsCertificate(cert) == nil {
			return cert, nil
		}
	}
	return found.all[len(found.all)-1], nil
}
