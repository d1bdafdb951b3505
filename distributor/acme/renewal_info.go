package acme

import (
	"cmp"
	"context"
	"crypto/sha256"
	"crypto/x509"
	"encoding/binary"
	"errors"
	"time"

	"github.com/mholt/acmez/v3/acme"

	"github.com/drover-lb/drover/internal/conf/distconf"
)

// The intervals between two requests for renewal information (RFC 9773, section 4.3).
const (
	minAdviceInterval = 10 * time.Second
	adviceInterval    = 6 * time.Hour
	maxAdviceInterval = 24 * time.Hour
)

// advice is the renewal information for a certificate.
type advice struct {
	certID string    // see certIDOf
	renew  time.Time // zero if the server has suggested no time
	next   time.Time // of the next request
}

// certIDOf returns the identifier of a certificate (RFC 9773, section 4.1), or "" if it has none.
func certIDOf(c *x509.Certificate) string {
	if c == nil || len(c.AuthorityKeyId) == 0 {
		return ""
	}
	id, _ := acme.ARIUniqueIdentifier(c) // a parsed certificate has a serial number
	return id
}

// askAdvice returns when the server wants a certificate to be renewed, or zero if it offers no such information, and when to ask again.
func askAdvice(ctx context.Context, from *distconf.ACME, leaf *x509.Certificate) (renew time.Time, again time.Duration, err error) {
	t, err := newTransport(from)
	if err != nil {
		return renew, adviceInterval, err
	}
	defer t.CloseIdleConnections()
	info, err := t.client(from).GetRenewalInfo(ctx, leaf)
	if errors.Is(err, acme.ErrUnsupported) {
		return renew, adviceInterval, nil
	}
	if err != nil {
		wait, _ := t.demanded()
		return renew, max(wait, adviceInterval/6), err
	}
	// The library has checked the window. Its own choice of a time is random, but all nodes and all requests must agree.
	w, sum := info.SuggestedWindow, sha256.Sum256([]byte(info.UniqueIdentifier))
	renew = w.Start.Add(time.Duration(binary.BigEndian.Uint64(sum[:]) % uint64(w.End.Sub(w.Start))))
	if info.RetryAfter == nil {
		return renew, adviceInterval, nil
	}
	return renew, min(max(time.Until(*info.RetryAfter), minAdviceInterval), maxAdviceInterval), nil
}

// adviceDue returns the time until the server must be asked about a certificate. If that is 0, the caller must call updateAdvice.
func (m *Manager) adviceDue(id string, w want) (leaf *x509.Certificate, wait time.Duration) {
	m.mu.Lock()
	defer m.mu.Unlock()
	leaf = m.leaf(id, w.name)
	certID := certIDOf(leaf)
	if certID == "" || time.Now().After(leaf.NotAfter) { // RFC 9773, section 4.3
		return nil, refresh
	}
	a := m.advice[id]
	if a.certID != certID {
		a = advice{certID: certID}
	}
	if wait = max(time.Until(a.next), time.Until(m.holds[w.from.Directory]), 0); wait == 0 {
		a.next = time.Now().Add(adviceInterval)
	}
	m.advice[id] = a
	return leaf, wait
}

func (m *Manager) updateAdvice(ctx context.Context, id string, w want, leaf *x509.Certificate) {
	certID := certIDOf(leaf)
	renew, again, err := askAdvice(ctx, w.from, leaf)
	if err != nil && ctx.Err() == nil {
		m.o.Log.Info("cannot get renewal information; keeping the current schedule", "name", w.name, "error", err)
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	if a := m.advice[id]; a.certID == certID {
		m.advice[id] = advice{certID, cmp.Or(renew, a.renew), time.Now().Add(again)}
	}
}

// suggested returns when the server wants the certificate leaf to be renewed, or zero. mu is held.
func (m *Manager) suggested(id string, leaf *x509.Certificate) time.Time {
	if a := m.advice[id]; a.certID == certIDOf(leaf) {
		return a.renew
	}
	return time.Time{}
}
