package acme

import (
	"context"
	"crypto/tls"
	"fmt"
	"net/http"
	"strconv"
	"sync"
	"time"

	"github.com/mholt/acmez/v3/acme"

	"github.com/drover-lb/drover/internal/certfile"
	"github.com/drover-lb/drover/internal/conf/distconf"
	"github.com/drover-lb/drover/internal/wakeup"
)

const (
	userAgent      = "drover-distributor"
	pollInterval   = 500 * time.Millisecond
	requestTimeout = 30 * time.Second
	// shortWait is the longest Retry-After for which an order waits before it repeats a request.
	shortWait = 10 * time.Second
	// maxWait limits Retry-After. The longest limits of Let's Encrypt last a week.
	maxWait = 8 * 24 * time.Hour
	// maxResponse is the size limit of a response, in bytes.
	maxResponse = 1 << 20
)

// transport sends requests to an ACME server, and observes the waits that it demands. The library repeats failed requests regardless.
type transport struct {
	*http.Transport

	mu     sync.Mutex // guards the following fields
	until  time.Time  // from Retry-After in the last response
	status int        // of that response
}

func newTransport(a *distconf.ACME) (*transport, error) {
	t := &transport{Transport: &http.Transport{Proxy: http.ProxyFromEnvironment, ForceAttemptHTTP2: true, TLSHandshakeTimeout: requestTimeout}}
	if a.CA != "" {
		list, err := certfile.Authorities(a.CA, false)
		if certfile.IgnoreDamage(err) != nil {
			return nil, err
		}
		t.TLSClientConfig = &tls.Config{RootCAs: certfile.Pool(list)}
	}
	return t, nil
}

func (t *transport) client(a *distconf.ACME) *acme.Client {
	return &acme.Client{
		Directory: a.Directory, UserAgent: userAgent, PollInterval: pollInterval, PollTimeout: orderTimeout,
		HTTPClient: &http.Client{Transport: t, Timeout: requestTimeout},
	}
}

// RoundTrip implements [http.RoundTripper].
func (t *transport) RoundTrip(r *http.Request) (*http.Response, error) {
	switch wait, status := t.demanded(); {
	case status < http.StatusBadRequest:
	case wait > shortWait:
		return nil, fmt.Errorf("the server responded with status %d and Retry-After", status)
	default:
		if !wakeup.Sleep(r.Context(), wait) {
			return nil, context.Cause(r.Context())
		}
	}
	res, err := t.Transport.RoundTrip(r)
	if err != nil {
		return nil, err
	}
	res.Body = http.MaxBytesReader(nil, res.Body, maxResponse)
	wait := retryAfter(res)
	simplifyHeader(res.Header, wait)
	if r.Method == http.MethodGet && res.StatusCode == http.StatusOK { // renewal information has the time of its next update there
		return res, nil
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	t.until, t.status = time.Now().Add(wait), res.StatusCode
	return res, nil
}

// simplifyHeader removes what the library handles badly. It would poll without a pause after a Retry-After of 0 or in the past, and fail
// after an invalid one. It would also download all linked certificates, and discard an issued one if the link to its issuer fails.
func simplifyHeader(h http.Header, wait time.Duration) {
	h.Del("Link")
	h.Del("Retry-After")
	if wait >= time.Second {
		h.Set("Retry-After", strconv.Itoa(int(wait/time.Second)))
	}
}

// demanded returns how long the server wants no further request, and the status of its last response.
func (t *transport) demanded() (wait time.Duration, status int) {
	t.mu.Lock()
	defer t.mu.Unlock()
	return max(time.Until(t.until), 0), t.status
}

// retryAfter returns the wait that a response demands, in seconds or as a date; 0 if there is none.
func retryAfter(res *http.Response) time.Duration {
	text := res.Header.Get("Retry-After")
	if seconds, err := strconv.ParseUint(text, 10, 64); err == nil {
		return time.Duration(min(seconds, uint64(maxWait/time.Second))) * time.Second
	}
	at, err := http.ParseTime(text)
	if err != nil {
		return 0
	}
	now, err := http.ParseTime(res.Header.Get("Date")) // the clock of this host may differ
	if err != nil {
		now = time.Now()
	}
	return min(max(at.Sub(now), 0), maxWait)
}
