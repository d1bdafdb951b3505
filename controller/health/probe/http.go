package probe

import (
	"context"
	"fmt"
	"io"
	"math"
	"net"
	"net/http"
	"net/url"
	"regexp"
	"strconv"
	"strings"

	"github.com/drover-lb/drover/controller/health"
	"github.com/drover-lb/drover/controller/spec"
)

// maxHeader is the maximum size of a response header, in bytes.
const maxHeader = 64 << 10

// http sends a request, without following redirects, and returns the weight that the response assigns.
func (w *wire) http(ctx context.Context) (int, error) {
	h := &w.target.Check.HTTP
	u, err := url.ParseRequestURI("http://" + w.host() + h.URI)
	if err != nil {
		return health.AsConfigured, err
	}
	req := (&http.Request{Method: h.Method, URL: u, Host: h.Host, Header: make(http.Header), Close: true}).WithContext(ctx)
	req.Header.Set("User-Agent", "drover-check")
	for line := range strings.SplitSeq(h.Headers, "\n") {
		if name, value, ok := strings.Cut(line, ": "); ok {
			req.Header.Add(name, value)
		}
	}
	if w.target.Check.Kind == spec.CheckHTTPS {
		u.Scheme = "https"
	}
	transport := http.Transport{
		DialContext:            func(ctx context.Context, _, _ string) (net.Conn, error) { return w.dial(ctx, "tcp") },
		DialTLSContext:         func(ctx context.Context, _, _ string) (net.Conn, error) { return w.dialTLS(ctx, "http/1.1") },
		DisableKeepAlives:      true,
		DisableCompression:     true,
		MaxResponseHeaderBytes: maxHeader,
	}
	resp, err := transport.RoundTrip(req)
	if err != nil {
		return health.AsConfigured, err
	}
	defer resp.Body.Close()
	weight, err := headerWeight(h.WeightHeader, resp.Header.Values(h.WeightHeader))
	if err != nil {
		return health.AsConfigured, err
	}
	if weight == 0 { // the server is idle, whatever the status
		health.SetReply(ctx, strconv.Itoa(resp.StatusCode))
		return 0, nil
	}
	return weight, w.verify(ctx, resp)
}

// headerWeight returns the weight in the values of the response header name; [health.AsConfigured] if there are none.
func headerWeight(name string, values []string) (int, error) {
	if name == "" || len(values) == 0 {
		return health.AsConfigured, nil
	}
	text := strings.Join(values, ", ")
	n, err := strconv.ParseUint(text, 10, 64)
	if err != nil {
		return 0, fmt.Errorf("header %s is %.40q, expected one whole number from 0", name, text)
	}
	return int(min(n, math.MaxUint16)), nil
}

// verify compares the status and body of a response with those that the check expects.
func (w *wire) verify(ctx context.Context, resp *http.Response) error {
	h := &w.target.Check.HTTP
	if !expected(h, resp.StatusCode) {
		return fmt.Errorf("status %d, expected %s", resp.StatusCode, h.Status)
	}
	health.SetReply(ctx, strconv.Itoa(resp.StatusCode))
	if h.Body == "" {
		if w.socket != "" { // otherwise the program could fail to write the rest, and log that
			_, _ = io.CopyN(io.Discard, resp.Body, spec.MaxBody)
		}
		return nil
	}
	body, err := io.ReadAll(io.LimitReader(resp.Body, spec.MaxBody))
	if err != nil {
		return err
	}
	re, err := regexp.Compile(h.Body)
	if err != nil {
		return err
	}
	if !re.Match(body) {
		return fmt.Errorf("status %d, but the first %d bytes of the body do not match %q", resp.StatusCode, len(body), h.Body)
	}
	return nil
}

func expected(h *spec.HTTPCheck, status int) bool {
	for _, r := range h.Statuses() {
		if r[0] <= status && status <= r[1] {
			return true
		}
	}
	return false
}
