package probe

import (
	"context"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"strconv"
	"strings"

	"github.com/drover-lb/drover/api/healthcheck"
	"github.com/drover-lb/drover/api/spec"
	"github.com/drover-lb/drover/internal/conf/checks"
)

// maxHeader is the maximum size of a response header, in bytes.
const maxHeader = 64 << 10

// http sends a request, without following redirects, and returns the weight that the response assigns.
func (w *wire) http(ctx context.Context) (int, error) {
	req, err := newRequest(&w.target.Check, w.host())
	if err != nil {
		return healthcheck.AsConfigured, err
	}
	transport := http.Transport{
		DialContext: func(ctx context.Context, _, _ string) (net.Conn, error) {
			return awaitingRequest(w.dial(ctx, "tcp"))
		},
		DialTLSContext: func(ctx context.Context, _, _ string) (net.Conn, error) {
			return awaitingRequest(w.dialTLS(ctx, "http/1.1"))
		},
		DisableKeepAlives:      true,
		DisableCompression:     true,
		MaxResponseHeaderBytes: maxHeader,
	}
	resp, err := transport.RoundTrip(req.WithContext(ctx))
	if err != nil {
		return healthcheck.AsConfigured, err
	}
	defer resp.Body.Close()
	h := &w.target.Check.HTTP
	weight, reply, err := evaluate(h, resp)
	healthcheck.SetReply(ctx, reply)
	if err == nil && weight != 0 && h.Body == "" && w.socket != "" { // otherwise the program could fail to write the rest, and log that
		_, _ = io.CopyN(io.Discard, resp.Body, checks.MaxBody)
	}
	return weight, err
}

// awaitingRequest makes a new connection hold back the response until the request is sent. Some servers respond without reading it, such
// as scripts that xinetd starts.
func awaitingRequest(c net.Conn, err error) (net.Conn, error) {
	if err != nil {
		return nil, err
	}
	return &resumedConn{Conn: c, requested: make(chan struct{})}, nil
}

// newRequest returns the request of a check; host is its destination.
func newRequest(c *spec.Check, host string) (*http.Request, error) {
	u, err := url.ParseRequestURI("http://" + host + c.HTTP.URI)
	if err != nil {
		return nil, err
	}
	if c.Kind == checks.HTTPS {
		u.Scheme = "https"
	}
	req := &http.Request{Method: c.HTTP.Method, URL: u, Host: c.HTTP.Host, Header: http.Header{"User-Agent": {"drover-check"}}, Close: true}
	for line := range strings.SplitSeq(c.HTTP.Headers, "\n") {
		if name, value, ok := strings.Cut(line, ": "); ok {
			req.Header.Add(name, value)
		}
	}
	return req, nil
}

// evaluate compares a response with the one that a check expects. It returns the weight that the response assigns, and its status if
// that is accepted.
func evaluate(h *checks.Request, resp *http.Response) (weight int, reply string, err error) {
	weight, err = headerWeight(h.WeightHeader, resp.Header.Values(h.WeightHeader))
	switch {
	case err != nil:
		return healthcheck.AsConfigured, "", err
	case weight == 0: // the server is idle, whatever the status
	case !expected(h, resp.StatusCode):
		return weight, "", unexpectedResponseError{fmt.Errorf("status %d, expected %s", resp.StatusCode, h.Status)}
	case h.Body != "":
		err = matchBody(h.Body, resp)
	}
	return weight, strconv.Itoa(resp.StatusCode), err
}

// headerWeight returns the weight in the values of the response header name; [healthcheck.AsConfigured] if there are none.
func headerWeight(name string, values []string) (int, error) {
	if name == "" || len(values) == 0 {
		return healthcheck.AsConfigured, nil
	}
	text := strings.Join(values, ", ")
	if text == "" || strings.Trim(text, "0123456789") != "" {
		return 0, fmt.Errorf("header %s is %.40q, expected one whole number from 0", name, text)
	}
	n, _ := strconv.ParseUint(text, 10, 16) // a larger number gives the maximum
	return int(n), nil
}

// matchBody returns an error unless the start of the body matches a regular expression.
func matchBody(expr string, resp *http.Response) error {
	body, err := io.ReadAll(io.LimitReader(resp.Body, checks.MaxBody))
	if err != nil {
		return err
	}
	re, err := compile(expr)
	if err != nil {
		return err
	}
	if !re.Match(body) {
		return unexpectedResponseError{
			fmt.Errorf("status %d, but the first %d bytes of the body do not match %q", resp.StatusCode, len(body), expr)}
	}
	return nil
}

func expected(h *checks.Request, status int) bool {
	for _, r := range h.Statuses() {
		if r[0] <= status && status <= r[1] {
			return true
		}
	}
	return false
}
