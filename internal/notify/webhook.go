package notify

import (
	"bytes"
	"cmp"
	"context"
	"crypto/hmac"
	"crypto/sha256"
	"crypto/tls"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptrace"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	"github.com/drover-lb/drover/internal/conf/notifyconf"
	"github.com/drover-lb/drover/internal/conf/secrets"
	"github.com/drover-lb/drover/internal/phrase"
	"github.com/drover-lb/drover/internal/quoting"
)

const (
	maxResponse  = 4 << 10          // bytes read of a response
	maxShown     = 200              // bytes shown of a response
	maxChatText  = 1900             // bytes; Discord rejects more than 2,000 characters
	maxRedirects = 3                // on the same host
	idleTimeout  = 30 * time.Second // after which an idle connection is closed
)

// webhook posts events, one at a time.
type webhook struct {
	set     *notifyconf.Webhook
	version string

	// Used only by the sending goroutine; tests of a sink use their own clients.
	client   *http.Client
	ca       []byte // trusted by client
	response string
}

func newWebhook(s *notifyconf.Webhook, version string) *webhook {
	return &webhook{set: s, version: version}
}

func (*webhook) most() int { return 1 }

func (w *webhook) reply() string { return w.response }

// dialer limits the time to connect; the context limits the whole attempt.
var dialer = net.Dialer{Timeout: 5 * time.Second}

// httpClient returns the client. It creates a new one if the CA file has changed.
func (w *webhook) httpClient() (*http.Client, error) {
	var content []byte
	conf := &tls.Config{MinVersion: tls.VersionTLS12}
	if w.set.CA != "" {
		var err error
		if conf.RootCAs, content, err = readCA(w.set.CA); err != nil {
			return nil, err
		}
	}
	if w.client != nil && bytes.Equal(content, w.ca) {
		return w.client, nil
	}
	w.close()
	w.ca = content
	w.client = &http.Client{
		CheckRedirect: func(req *http.Request, via []*http.Request) error {
			if first := via[0]; req.Method != http.MethodPost || req.URL.Host != first.URL.Host || first.URL.Scheme == "https" && req.URL.Scheme != "https" || len(via) > maxRedirects {
				return http.ErrUseLastResponse
			}
			return nil
		},
		Transport: &http.Transport{
			Proxy: http.ProxyFromEnvironment, DialContext: dial, TLSClientConfig: conf, ForceAttemptHTTP2: true,
			MaxIdleConns: 1, IdleConnTimeout: idleTimeout, MaxResponseHeaderBytes: 64 << 10,
		},
	}
	return w.client, nil
}

// close closes idle connections.
func (w *webhook) close() {
	if w.client != nil {
		w.client.CloseIdleConnections()
	}
}

// Signature returns the value of the header X-Drover-Signature: the HMAC-SHA256 of the body, in hexadecimal.
func Signature(key, body []byte) string {
	m := hmac.New(sha256.New, key)
	m.Write(body)
	return "sha256=" + hex.EncodeToString(m.Sum(nil))
}

func (w *webhook) send(ctx context.Context, list []*Event) error {
	client, err := w.httpClient()
	if err != nil {
		return err
	}
	e := *list[0]
	e.Text = chatText(&e)
	body, err := json.Marshal(&e)
	if err != nil {
		return &rejectedError{err}
	}
	var begun atomic.Bool
	var attempt pending
	defer attempt.abort()
	ctx = httptrace.WithClientTrace(ctx, &httptrace.ClientTrace{
		GotConn:              func(got httptrace.GotConnInfo) { attempt.begin(got.Conn) },
		WroteHeaders:         func() { begun.Store(true) },
		GotFirstResponseByte: attempt.answered,
	})
	req, err := http.NewRequestWithContext(ctx, http.MethodPost, w.set.URL, bytes.NewReader(body))
	if err != nil {
		return err
	}
	req.Header.Set("User-Agent", "drover/"+cmp.Or(w.version, "devel"))
	for _, line := range w.set.Headers {
		name, value, _ := strings.Cut(line, ": ")
		if req.Header.Get(name) != "" && name == "User-Agent" {
			req.Header.Del(name)
		}
		req.Header.Add(name, value)
	}
	req.Header.Set("Content-Type", "application/json")
	if w.set.SecretFile != "" {
		key, err := readSecret(w.set.SecretFile)
		if err != nil {
			return err
		}
		req.Header.Set(notifyconf.SignatureHeader, Signature(key, body))
	}
	resp, err := client.Do(req)
	if err != nil {
		w.close() // do not reuse a connection that may have been dropped silently
		w.client = nil
		var u *url.Error
		if errors.As(err, &u) {
			err = u.Err // the URL may contain a secret
		}
		err = secrets.HideInError(err, w.secrets()...)
		if begun.Load() {
			return &unconfirmedError{err}
		}
		return err
	}
	defer resp.Body.Close()
	answer, _ := io.ReadAll(io.LimitReader(resp.Body, maxResponse))
	w.response = responseText(resp, []byte(secrets.HideEcho(string(answer), w.secrets()...)))
	return checkResponse(resp, w.response)
}

// chatText returns the text of an event with its origin, because chat services show no other field.
func chatText(e *Event) string {
	for most := maxChatText; ; most = most * 7 / 8 { // escaping makes it longer
		text := quoting.Chat(phrase.Clip(e.Text, most) + " [" + e.origin() + "]")
		if len(text) <= maxChatText || most < maxChatText/8 {
			return text
		}
	}
}

// secrets returns the secrets in a request, which a response may repeat.
func (w *webhook) secrets() []string {
	_, target := secrets.URL.Cut(w.set.URL)
	out := strings.Split(target, "?")
	for _, line := range w.set.Headers {
		_, value := secrets.Field.Cut(line)
		out = append(out, value)
	}
	return out
}

// responseText returns the status and the first line of a webhook's response.
func responseText(resp *http.Response, body []byte) string {
	line, _, _ := strings.Cut(strings.TrimSpace(string(body)), "\n")
	text := phrase.Line(resp.Status, maxShown)
	line = phrase.Line(line, maxShown)
	if line != "" {
		text += ": " + line
	}
	return text
}

// checkResponse returns nil if a webhook has accepted an event.
func checkResponse(resp *http.Response, words string) error {
	if resp.StatusCode/100 == 2 {
		return nil
	}
	err := errors.New("responded " + words)
	switch code, pause := resp.StatusCode, retryAfter(resp.Header.Get("Retry-After"), time.Now()); {
	case code/100 == 3:
		return fmt.Errorf("%w: not followed, because it leads to another host or is neither 307 nor 308", err)
	case code/100 == 4 && !slices.Contains(notProcessed, code):
		return &rejectedError{&unconfirmedError{err}}
	case pause > 0:
		return &retryLaterError{err, pause}
	case slices.Contains(notProcessed, code):
		return err
	}
	return &unconfirmedError{err}
}

// notProcessed has the statuses of a recipient that is busy, or of a proxy that cannot reach it.
var notProcessed = []int{http.StatusRequestTimeout, http.StatusTooManyRequests, http.StatusBadGateway, http.StatusServiceUnavailable}

// retryAfter returns the pause in Retry-After (RFC 9110, section 10.2.3); 0 if there is none.
func retryAfter(s string, now time.Time) time.Duration {
	if n, err := strconv.ParseUint(s, 10, 31); err == nil {
		return time.Duration(n) * time.Second
	}
	if t, err := http.ParseTime(s); err == nil {
		return max(t.Sub(now), 0)
	}
	return 0
}
