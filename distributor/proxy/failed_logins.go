package proxy

import (
	"bytes"
	"net/http"
	"net/netip"
	"slices"
	"time"
)

// countFailedLogin counts wrong credentials against the listener's limit, and returns how long the client must wait. The failures also have
// a bucket of their own, and only that one can block a route with a keyed limit: requests for other routes must not.
func (x *exchange) countFailedLogin(when charge) time.Duration {
	if x.logins == nil {
		return 0
	}
	who, now := networkOf(x.address), clock()
	if when != never {
		x.logins.take(who, now)
	}
	address := who.As16()
	return x.logins.count(bucketOf(1, address[:]), now, when)
}

// rejectsKey reports whether a server's status counts as a failed login. Servers also reject a key that has expired, or that lacks a
// permission. Guessing needs new values, so only the first rejection of each counts.
func (x *exchange) rejectsKey(status int) bool {
	rejected := status == http.StatusUnauthorized || status == http.StatusForbidden && x.key.IsValid()
	return rejected && x.user == "" && x.isNewGuess(x.credentials)
}

func (x *exchange) isNewGuess(credentials netip.Addr) bool {
	return credentials.IsValid() && x.logins.remember(credentials, clock())
}

// countDenial counts a request that the authentication service has denied, and returns how long the client must wait.
func (x *exchange) countDenial() time.Duration {
	if wait := x.countFailedLogin(never); wait > 0 || x.logins == nil || !x.isNewGuess(x.hashCredentials(true)) {
		return wait
	}
	return x.countFailedLogin(always)
}

// hashCredentials returns the bucket for the credentials of the request, which is invalid if it has none. They are the key of its limit
// and Authorization. For an authentication service, they include cookies, and the fields and the query if their names suggest a secret.
func (x *exchange) hashCredentials(forService bool) netip.Addr {
	var space [256]byte
	all, key := space[:0], x.rateLimit().Header
	for i := range x.request.Fields {
		f := &x.request.Fields[i]
		counts := f.Is("authorization") || f.Is(key) || forService && (f.Is("cookie") || suggestsSecret(f.Name))
		if counts && len(f.Value) > 0 {
			all = append(append(all, f.Value...), '\n')
		}
	}
	if _, query, _ := bytes.Cut(x.request.Target, []byte{'?'}); forService && suggestsSecret(query) {
		all = append(all, query...)
	}
	if len(all) == 0 {
		return netip.Addr{}
	}
	return bucketOf(2, all)
}

func suggestsSecret(name []byte) bool {
	name = bytes.ToLower(name)
	contains := func(word string) bool { return bytes.Contains(name, []byte(word)) }
	return slices.ContainsFunc([]string{"auth", "key", "token", "secret", "pass", "session", "jwt"}, contains) && !contains("sec-websocket")
}
