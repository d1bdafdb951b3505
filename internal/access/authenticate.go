package access

import (
	"crypto/sha256"
	"crypto/x509"
	"errors"
	"fmt"
	"net"
	"net/http"
	"slices"
	"strings"
	"time"
)

// UnknownError reports why a request has no user. Its text is for the client.
type UnknownError struct {
	// Claimed is the name in an expired line or in a verified certificate; "" if there is none.
	Claimed string
	text    string
	// fingerprint is the beginning of the hash of a generated token. Other tokens may be weak enough to be found from it.
	fingerprint string
}

func (e *UnknownError) Error() string { return e.text }

var errNoCredentials = &UnknownError{text: "a token or a client certificate of a user in http: tls: users_file is required"}

// Authenticate returns the user of a request. A known token takes precedence over a client certificate, so that a request never has more
// rights than its token. The error is an [*UnknownError].
func (l *Loaded) Authenticate(r *http.Request) (*User, error) {
	now := time.Now()
	a, err := l.byToken(r)
	if name, verified := l.certifiedName(r, now); verified && a == nil {
		a = l.find(func(a *Account) bool { return a.hash == nil && a.Name == name })
		if errors.Is(err, errNoCredentials) {
			err = &UnknownError{Claimed: name, text: fmt.Sprintf("the client certificate is for %.100q, which is not a user "+
				"in http: tls: users_file of this host: only a line without a token admits a certificate%s", name, l.hint())}
		}
	}
	switch {
	case a == nil:
		return nil, err
	case a.expired(now):
		return nil, &UnknownError{Claimed: a.Name,
			text: fmt.Sprintf("the access of %s expired at %s", a.Name, a.Expires.UTC().Format(time.RFC3339))}
	}
	u := a.User
	u.From, _, _ = net.SplitHostPort(r.RemoteAddr)
	return &u, nil
}

func (l *Loaded) find(match func(*Account) bool) *Account {
	for i := range l.accounts {
		if match(&l.accounts[i]) {
			return &l.accounts[i]
		}
	}
	return nil
}

func (l *Loaded) byToken(r *http.Request) (*Account, error) {
	if r.Header.Get("Authorization") == "" {
		return nil, errNoCredentials
	}
	name, token, named := r.BasicAuth()
	if !named {
		token, _ = BearerToken(r)
	}
	sum := sha256.Sum256([]byte(token))
	if a := l.find(func(a *Account) bool { return a.HasToken(sum) && (!named || name == a.Name) }); a != nil {
		return a, nil
	}
	err := &UnknownError{text: "the token belongs to no user in http: tls: users_file of this host: add the line that drover token has " +
		"printed" + l.hint()}
	if l.errUsers != nil {
		err.text = "http: tls: users_file cannot be read on this host: drover status shows the cause"
	}
	if strings.HasPrefix(token, tokenPrefix) {
		err.fingerprint = fmt.Sprintf("%.4x", sum)
	}
	return nil, err
}

// hint returns a remark for users whose line may be invalid.
func (l *Loaded) hint() string {
	if len(l.invalid) == 0 {
		return ""
	}
	return "; the file has invalid lines, which drover status lists"
}

// certifiedName returns the common name of a request's client certificate. The handshake has verified it, but a connection can outlast
// both the certificate and its authority.
func (l *Loaded) certifiedName(r *http.Request, now time.Time) (name string, verified bool) {
	if r.TLS == nil {
		return "", false
	}
	for _, chain := range r.TLS.VerifiedChains {
		expired := slices.ContainsFunc(chain, func(c *x509.Certificate) bool { return now.After(c.NotAfter) })
		if !expired && slices.ContainsFunc(l.authorities, chain[len(chain)-1].Equal) {
			return chain[0].Subject.CommonName, true
		}
	}
	return "", false
}

// BearerToken returns the token in the Authorization header, or the whole value if it does not have the scheme Bearer.
func BearerToken(r *http.Request) (token string, bearer bool) {
	value := r.Header.Get("Authorization")
	if scheme, token, ok := strings.Cut(value, " "); ok && strings.EqualFold(scheme, "Bearer") {
		return strings.TrimSpace(token), true
	}
	return value, false
}

// Certifies reports whether the server's certificate is valid for a host name.
func (l *Loaded) Certifies(name string) bool {
	return l.pair != nil && l.pair.Leaf.VerifyHostname(name) == nil
}
