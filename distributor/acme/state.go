package acme

import (
	"cmp"
	"crypto/tls"
	"fmt"
	"hash/fnv"
	"maps"
	"slices"
	"time"
)

// Entry is the shared state of a certificate or of an account key.
type Entry struct {
	// Updated is the version of the entry: nanoseconds since 1970. It always increases, even if a clock is set back.
	Updated int64  `json:"updated"`
	By      string `json:"by,omitempty"` // the node that made the update

	Cert []byte `json:"cert,omitempty"` // PEM, with its chain
	Key  []byte `json:"key,omitempty"`  // PEM

	Failures int       `json:"failures,omitempty"` // since the last success
	Error    string    `json:"error,omitempty"`    // error of the last failure
	Retry    time.Time `json:"retry,omitzero"`     // no new order before this time
	// Ordering is when the node By started to order the certificate; zero if no order is in progress.
	Ordering time.Time `json:"ordering,omitzero"`
	// Demanded is the end of a wait that the server has demanded. Retry is not before it.
	Demanded time.Time `json:"demanded,omitzero"`
	// Replace is set until the certificate is replaced, although it is not due.
	Replace bool `json:"replace,omitempty"`

	// Generation increases when the server has withdrawn a certificate or an account. A higher one wins, even if it expires earlier.
	Generation int `json:"generation,omitempty"`
	// Created is when an account key was created, like Updated. Unregistered is true until the server has accepted it.
	Created      int64 `json:"created,omitempty"`
	Unregistered bool  `json:"unregistered,omitempty"`
}

// less reports whether other is newer than e.
func (e *Entry) less(other *Entry) bool {
	return cmp.Or(cmp.Compare(e.Updated, other.Updated), cmp.Compare(e.By, other.By)) < 0
}

// pair returns the certificate, or nil if it is missing or not valid for the name.
func (e *Entry) pair(name string) *tls.Certificate {
	if len(e.Cert) == 0 {
		return nil
	}
	pair, err := tls.X509KeyPair(e.Cert, e.Key)
	if err != nil || pair.Leaf.VerifyHostname(name) != nil {
		return nil
	}
	return &pair
}

// State maps identifiers to entries. Nodes that merge each other's states end up with the same one.
type State map[string]Entry

// Newer returns the entries among ids that are newer than the versions in have.
func (s State) Newer(ids []string, have map[string]int64) State {
	out := State{}
	for _, id := range ids {
		if e, ok := s[id]; ok && e.Updated > have[id] {
			out[id] = e
		}
	}
	return out
}

// digest returns a hash of the identifiers and versions of all entries.
func (s State) digest() uint64 {
	h := fnv.New64a()
	for _, id := range slices.Sorted(maps.Keys(s)) {
		fmt.Fprintf(h, "%s\x00%d\x00%s\x00", id, s[id].Updated, s[id].By)
	}
	return h.Sum64()
}
