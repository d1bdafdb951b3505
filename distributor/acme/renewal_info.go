package acme

import (
	"bytes"
	"cmp"
	"context"
	"crypto/ecdsa"
	"crypto/rand"
	"crypto/sha256"
	"crypto/x509"
	"encoding/base64"
	"encoding/binary"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"strings"
	"time"

	"github.com/drover-lb/drover/distributor/config"
)

// The intervals between two requests for renewal information (RFC 9773, section 4.3).
const (
	minAdviceInterval = 10 * time.Second
	adviceInterval    = 6 * time.Hour
	maxAdviceInterval = 24 * time.Hour
)

// maxResponse is the size limit of a directory or of renewal information, in bytes.
const maxResponse = 1 << 20

// advice is the renewal information for a certificate.
type advice struct {
	certID string    // see certIDOf
	renew  time.Time // zero if the server has suggested no time
	next   time.Time // of the next request
}

var base64URL = base64.RawURLEncoding

// certIDOf returns the identifier of a certificate (RFC 9773, section 4.1), or "" if it has none.
func certIDOf(c *x509.Certificate) string {
	if c == nil || len(c.AuthorityKeyId) == 0 {
		return ""
	}
	serial := c.SerialNumber.Bytes()
	if len(serial) == 0 || serial[0] >= 0x80 { // DER
		serial = append([]byte{0}, serial...)
	}
	return base64URL.EncodeToString(c.AuthorityKeyId) + "." + base64URL.EncodeToString(serial)
}

// askAdvice returns when the server wants a certificate to be renewed, or zero if it offers no such information, and when to ask again.
func askAdvice(ctx context.Context, from *config.ACME, certID string) (renew time.Time, again time.Duration, err error) {
	t, err := newTransport(from)
	if err != nil {
		return renew, adviceInterval, err
	}
	defer t.CloseIdleConnections()
	var directory struct{ RenewalInfo string }
	var info struct {
		SuggestedWindow struct{ Start, End time.Time }
	}
	if err = getJSON(ctx, t, from.Directory, &directory); err == nil && directory.RenewalInfo != "" {
		err = getJSON(ctx, t, strings.TrimSuffix(directory.RenewalInfo, "/")+"/"+certID, &info)
	}
	wait, _ := t.demanded()
	if err != nil {
		return renew, max(wait, adviceInterval/6), err
	}
	if w := info.SuggestedWindow; !w.Start.IsZero() && w.End.After(w.Start) {
		sum := sha256.Sum256([]byte(certID)) // evenly distributed, but the same on all nodes and at each request
		renew = w.Start.Add(time.Duration(binary.BigEndian.Uint64(sum[:]) % uint64(w.End.Sub(w.Start))))
	}
	return renew, min(max(cmp.Or(wait, adviceInterval), minAdviceInterval), maxAdviceInterval), nil
}

func getJSON(ctx context.Context, t *transport, url string, out any) error {
	r, err := http.NewRequestWithContext(ctx, http.MethodGet, url, nil)
	if err != nil {
		return err
	}
	r.Header.Set("User-Agent", userAgent)
	res, err := t.client().Do(r)
	if err != nil {
		return err
	}
	defer func() { _ = res.Body.Close() }()
	if res.StatusCode != http.StatusOK {
		return fmt.Errorf("%s: %s", url, res.Status)
	}
	return json.NewDecoder(io.LimitReader(res.Body, maxResponse)).Decode(out)
}

// adviceDue returns the time until the server must be asked about a certificate. If that is 0, the caller must call updateAdvice.
func (m *Manager) adviceDue(id string, w want) (certID string, wait time.Duration) {
	m.mu.Lock()
	defer m.mu.Unlock()
	leaf := m.leaf(id, w.name)
	certID = certIDOf(leaf)
	if certID == "" || time.Now().After(leaf.NotAfter) { // RFC 9773, section 4.3
		return "", refresh
	}
	a := m.advice[id]
	if a.certID != certID {
		a = advice{certID: certID}
	}
	if wait = max(time.Until(a.next), time.Until(m.holds[w.from.Directory]), 0); wait == 0 {
		a.next = time.Now().Add(adviceInterval)
	}
	m.advice[id] = a
	return certID, wait
}

func (m *Manager) updateAdvice(ctx context.Context, id string, w want, certID string) {
	renew, again, err := askAdvice(ctx, w.from, certID)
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

// withReplaces returns a new-order request that names the certificate which it replaces (RFC 9773, section 5), so that the order is exempt
// from rate limits. x/crypto/acme cannot set the field, so the request is signed again.
func withReplaces(r *http.Request, certID string, key *ecdsa.PrivateKey) (*http.Request, error) {
	var jws map[string]string
	var fields map[string]any
	if err := json.NewDecoder(r.Body).Decode(&jws); err != nil {
		return nil, err
	}
	if err := json.NewDecoder(base64.NewDecoder(base64URL, strings.NewReader(jws["payload"]))).Decode(&fields); err != nil {
		return nil, err
	}
	fields["replaces"] = certID
	payload, err := json.Marshal(fields)
	if err != nil {
		return nil, err
	}
	jws["payload"] = base64URL.EncodeToString(payload)
	digest := sha256.Sum256([]byte(jws["protected"] + "." + jws["payload"]))
	x, y, err := ecdsa.Sign(rand.Reader, key, digest[:])
	if err != nil {
		return nil, err
	}
	const size = 32 // of P-256, the curve of all account keys
	jws["signature"] = base64URL.EncodeToString(append(x.FillBytes(make([]byte, size)), y.FillBytes(make([]byte, size))...))
	body, err := json.Marshal(jws)
	r = r.Clone(r.Context())
	r.Body, r.ContentLength, r.GetBody = io.NopCloser(bytes.NewReader(body)), int64(len(body)), nil
	return r, err
}
