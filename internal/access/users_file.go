package access

import (
	"crypto/rand"
	"crypto/sha256"
	"crypto/subtle"
	"encoding/hex"
	"errors"
	"fmt"
	"strings"
	"unicode"
)

const (
	minToken = 16 // characters
	maxUsers = 1000
	// hashWord precedes the hash of a token. It is a word of its own, so that a release without hashes rejects the line instead of
	// accepting the hash as the token.
	hashWord = "sha256"
)

// Account is a line of the users file.
type Account struct {
	User
	hash []byte // of the token; nil if the user needs a client certificate
}

// HasToken reports whether sum is the SHA-256 hash of the account's token.
func (a *Account) HasToken(sum [sha256.Size]byte) bool {
	return subtle.ConstantTimeCompare(a.hash, sum[:]) == 1
}

// ParseUsers parses lines of the form ROLE NAME [TOKEN | sha256 HASH]. Errors start with path, and never contain tokens.
func ParseUsers(path, text string) ([]Account, error) {
	var out []Account
	names := make(map[string]bool)
	n := 0
	for line := range strings.Lines(text) {
		n++
		words := strings.Fields(line)
		if len(words) == 0 || strings.HasPrefix(words[0], "#") {
			continue
		}
		a, err := parseAccount(words)
		switch {
		case err != nil:
			return nil, fmt.Errorf("%s:%d: %w", path, n, err)
		case names[a.Name]:
			return nil, fmt.Errorf("%s:%d: %q is a duplicate", path, n, a.Name)
		case len(out) == maxUsers:
			return nil, fmt.Errorf("%s:%d: more than %d users", path, n, maxUsers)
		}
		names[a.Name] = true
		out = append(out, a)
	}
	return out, nil
}

func parseAccount(words []string) (a Account, err error) {
	if len(words) < 2 || len(words) > 4 || len(words) == 4 && words[2] != hashWord {
		return a, errors.New(`must be "ROLE NAME TOKEN" or a line that drover token has printed; without TOKEN for client certificates`)
	}
	if a.Role, a.Scope, err = ParseGrant(words[0]); err != nil {
		return a, err
	}
	a.Name = words[1]
	switch len(words) {
	case 3:
		if len(words[2]) < minToken {
			return a, fmt.Errorf("the token of %q is too short: must be at least %d characters; drover token creates one", a.Name, minToken)
		}
		sum := sha256.Sum256([]byte(words[2]))
		a.hash = sum[:]
	case 4:
		empty := sha256.Sum256(nil) // of an unset variable in a script; it would admit requests without a token
		if a.hash, err = hex.DecodeString(words[3]); err != nil || len(a.hash) != sha256.Size || a.HasToken(empty) {
			return a, fmt.Errorf("the hash of %q must be the SHA-256 hash of a token, in 64 hexadecimal digits", a.Name)
		}
	}
	return a, nil
}

// NewToken returns a random token, and the line of the users file that admits it. The line has only the hash of the token.
func NewToken(grant, name string) (token, line string, err error) {
	if _, _, err := ParseGrant(grant); err != nil {
		return "", "", err
	}
	if !isWord(name) || strings.Contains(name, ":") { // a colon ends the name in basic authentication
		return "", "", fmt.Errorf("the name %q must be one word without a colon", name)
	}
	token = "drover_" + rand.Text() // secret scanners recognise tokens by a prefix
	return token, fmt.Sprintf("%s %s %s %x", grant, name, hashWord, sha256.Sum256([]byte(token))), nil
}

func isWord(s string) bool {
	return s != "" && !strings.ContainsFunc(s, func(c rune) bool { return c == ' ' || !unicode.IsPrint(c) })
}
