package site

import (
	"github.com/drover-lb/drover/internal/certfile"
	"github.com/drover-lb/drover/internal/plaintext"
)

// NoteAuthorities reports a file for client_auth that a distributor rejects, such as one that also has a private key.
func NoteAuthorities(file string, by *Statement) {
	if _, err := plaintext.ReadFile(file, plaintext.MaxFile); err != nil { // it may be on another host
		return
	}
	if _, err := certfile.Authorities(file, true); err != nil {
		by.Approximate("a distributor does not start until the certificates have a file of their own: " + err.Error())
	}
}
