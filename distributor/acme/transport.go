package acme

import (
	"crypto/tls"
	"net/http"
	"strconv"
	"sync"
	"time"

	"github.com/drover-lb/drover/distributor/config"
	"github.com/drover-lb/drover/internal/certfile"
)

const (
	userAgent      = "drover-distributor"
	retries        = 3
	requestTimeout = 30 * time.Second
	// shortWait is the longest Retry-After for which an order waits before it repeats a request.
	shortWait = 10 * time.Second
	// maxWait limits Retry-After. The longest limits of Let's Encrypt last a week.
	maxWait = 8 * 24 * time.Hour
)

// transport sends requests to an ACME server, and records the waits that it demands.
type transport struct {
	*http.Transport
	// rewrite changes requests before they are sent. It may be nil.
	rewrite func(*http.Request) (*http.Request, error)

	mu     sync.Mutex // guards the following fields
	until  time.Time  // from Retry-After in the last response
	status int        // of that response
}

func newTransport(a *config.ACME) (*transport, error) {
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

func (t *transport) client() *http.Client { return &http.Client{Transport: t, Timeout: requestTimeout} }

// RoundTrip implements [http.RoundTripper].
func (t *transport) RoundTrip(r *http.Request) (res *http.Response, err error) {
	if t.rewrite != nil {
		if r, err = t.rewrite(r); err != nil {
			return nil, err
		}
	}
	if res, err = t.Transport.RoundTrip(r); err != nil {
		return nil, err
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	t.until, t.status = time.Now().Add(retryAfter(res)), res.StatusCode
	return res, nil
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

// backoff returns the pause before a failed request is repeated, or 0 if the manager must repeat the order later.
func backoff(attempt int, _ *http.Request, res *http.Response) time.Duration {
	wait := time.Duration(attempt) * time.Second
	if res != nil {
		wait = max(wait, retryAfter(res))
	}
	if attempt > retries || wait > shortWait || res != nil && res.StatusCode == http.StatusTooManyRequests {
		return 0
	}
	return wait
}
