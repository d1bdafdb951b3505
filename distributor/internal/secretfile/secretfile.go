// Package secretfile recognises files that a distributor must not send to clients, regardless of its configuration.
//
// It recognises the files of this distributor by their identity, and copies and other daemons' files by their content. Neither depends on
// the path, so links make no difference.
package secretfile

import (
	"bytes"
	"encoding/asn1"
	"encoding/base64"
	"io/fs"
	"os"
	"regexp"
	"slices"
	"strings"

	"github.com/drover-lb/drover/internal/access"
	"github.com/drover-lb/drover/internal/conf/distconf"
	"github.com/drover-lb/drover/internal/textfile"
)

// Kinds of secret files.
const (
	clusterKey    = "a key of the cluster or of session tickets"
	privateKey    = "a private key"
	users         = "a file with users or tokens"
	storage       = "the ACME storage"
	specification = "a stored specification"
)

// Set has the kinds of the secret files that a configuration names, by path.
type Set map[string]string

// Of returns the secret files that a configuration names.
func Of(f *distconf.File) Set {
	s := Set{f.Distributor.ACMEStorage: storage, f.TicketKeyFile: clusterKey}
	if f.Cluster != nil {
		s[f.Cluster.KeyFile] = clusterKey
	}
	if t := f.HTTP.TLS; t != nil {
		s[t.Users] = users
	}
	for _, path := range f.UserFiles() {
		s[path] = users
	}
	for i := range f.Listeners {
		if a := f.Listeners[i].ACME; a != nil {
			s[a.KeyFile] = privateKey
			if a.DNS != nil {
				s[a.DNS.KeyFile] = privateKey
			}
		}
	}
	delete(s, "")
	return s
}

// Kind describes the secret in a file with this content, such as "a private key". It is "" for other files.
func (s Set) Kind(file fs.FileInfo, content []byte) string {
	for path, kind := range s {
		if other, err := os.Stat(path); err == nil && os.SameFile(file, other) {
			return kind
		}
	}
	if isDER(content) {
		return privateKey
	}
	switch text := string(textfile.DecodeAny(content)); {
	case hasPrivateKey(text):
		return privateKey
	case onlyKeys(text):
		return clusterKey
	case storedSpecification.MatchString(text):
		return specification
	case credentials.MatchString(text):
		return users
	case file.Mode().Perm()&0o007 == 0: // daemons reject other users files, and a page may happen to begin with "admin"
		if accounts, _ := access.ParseUsers("", text, false); len(accounts) > 0 {
			return users
		}
	}
	return ""
}

var (
	// keyMarker matches PEM and PuTTY files, and the private exponent of a JSON Web Key.
	keyMarker = regexp.MustCompile(`-----BEGIN [A-Z0-9 ]*PRIVATE KEY|PuTTY-User-Key-File-|"d": *"[\w-]{40,}`)
	// encodedPEM matches the beginning of a PEM block in base64, as in the ACME storage.
	encodedPEM = regexp.MustCompile(`LS0tLS1CRUdJTi[A-Za-z0-9+/]{26}`)
	// storedSpecification matches the file with a distributor's last working specification.
	storedSpecification = regexp.MustCompile(`^\{"version":"\d+\.\d+","content":"`)
	// credentials matches a generated token, its line in a users file, and a line with the hash of a password.
	credentials = regexp.MustCompile(`(?m)\bdrover_[A-Z2-7]{26}\b|^\s*[a-z]\S* .+ sha256 [0-9a-fA-F]{64}|^[^\s:]+:(\$\w+\$|\{S?SHA\})\S{20}`)
)

func hasPrivateKey(text string) bool {
	return keyMarker.MatchString(text) || slices.ContainsFunc(encodedPEM.FindAllString(text, -1), func(s string) bool {
		b, _ := base64.StdEncoding.DecodeString(s) // the expression only matches base64
		return bytes.Contains(b, []byte("PRIVATE"))
	})
}

// isDER reports whether content is one ASN.1 sequence of values, as are private keys and PKCS#12 files, encrypted or not.
func isDER(content []byte) bool {
	var elements []asn1.RawValue
	rest, err := asn1.Unmarshal(content, &elements)
	return err == nil && len(rest) == 0 && len(elements) > 1
}

// onlyKeys reports whether a text consists of comments and keys in base64, with the sizes of cluster keys or session ticket keys.
func onlyKeys(text string) (found bool) {
	for line := range strings.Lines(text) {
		line = strings.TrimSpace(line)
		if line == "" || line[0] == '#' {
			continue
		}
		key, err := base64.StdEncoding.DecodeString(line)
		if err != nil || !slices.Contains([]int{16, 24, 32, 48, 80}, len(key)) {
			return false
		}
		found = true
	}
	return found
}
