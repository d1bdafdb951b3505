package speaker

import (
	"fmt"
	"net/netip"
	"slices"
	"strings"

	"github.com/drover-lb/drover/internal/conf/bgpconf"
	"github.com/drover-lb/drover/internal/textfile"
)

const maxPassword = 80 // bytes, TCP_MD5SIG_MAXKEYLEN

// passwords caches the last valid password of each router. A secrets manager may rewrite a file, and the session must not end because the
// file is briefly missing or empty.
type passwords map[netip.Addr]string

// of returns the password for a router from its file. If that fails, it returns the last valid one together with the error. keep is set if
// this director has never read a valid one; the speaker may still have it from the previous director.
func (known passwords) of(p *bgpconf.Peer) (password string, keep bool, err error) {
	if p.PasswordFile == "" {
		delete(known, p.Address)
		return "", false, nil
	}
	if last, read := known[p.Address]; read && textfile.BeingWritten(p.PasswordFile) {
		return last, false, nil
	}
	if password, err = readPassword(p.PasswordFile); err == nil {
		known[p.Address] = password
		return password, false, nil
	}
	password, read := known[p.Address]
	return password, !read, fmt.Errorf("failed to read the password for router %s; its session keeps the last valid one: %w", p.Address, err)
}

// forget removes the passwords of routers that are no longer configured.
func (known passwords) forget(o *bgpconf.Options) {
	for a := range known {
		if !slices.ContainsFunc(o.Peers, func(p bgpconf.Peer) bool { return p.Address == a }) {
			delete(known, a)
		}
	}
}

// readPassword reads a password file, which must have a single line.
func readPassword(path string) (string, error) {
	b, err := textfile.ReadFile(path, textfile.MaxFile)
	if err != nil {
		return "", err
	}
	b, err = textfile.Decode(b)
	if err != nil {
		return "", fmt.Errorf("%s: %w", path, err)
	}
	s := strings.TrimSuffix(strings.TrimSuffix(string(b), "\n"), "\r")
	switch {
	case s == "":
		return "", fmt.Errorf("%s is empty", path)
	case len(s) > maxPassword:
		return "", fmt.Errorf("%s exceeds %d bytes, the limit of TCP MD5 signatures", path, maxPassword)
	case strings.ContainsAny(s, "\x00\r\n"):
		return "", fmt.Errorf("%s has more than one line of text", path)
	}
	return s, nil
}
