package apiconn

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptrace"
	"os"
	"sync/atomic"
	"time"

	"github.com/drover-lb/drover/internal/phrase"
)

// maxListing replaces [MaxBody] for the responses that have up to a kilobyte for each real server of each service.
const maxListing = 256 << 20

// States of a delivery.
const (
	pending int32 = iota
	started
	withheld
)

// delivery records whether a daemon may have received a request. The state changes only once.
type delivery struct{ state atomic.Int32 }

// start reports whether the request may be sent, and if so, records that it has been.
func (d *delivery) start() bool {
	d.state.CompareAndSwap(pending, started)
	return d.state.Load() == started
}

// withhold reports whether the request has not been sent, and if so, ensures that it never will be.
func (d *delivery) withhold() bool {
	d.state.CompareAndSwap(pending, withheld)
	return d.state.Load() == withheld
}

// gatedBody is a request body whose first read starts its delivery.
type gatedBody struct {
	body     io.Reader
	delivery *delivery
}

func (b gatedBody) Read(p []byte) (int, error) {
	if !b.delivery.start() {
		return 0, context.Canceled
	}
	return b.body.Read(p)
}

// attempt sends r to one daemon. If patience is not 0, it gives up after that time, unless the daemon may be making a change.
func (c *Conn) attempt(ctx context.Context, e *endpoint, r *Request, patience time.Duration, out any) error {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	sent := new(delivery)
	if patience > 0 {
		defer time.AfterFunc(patience, func() {
			if !r.Change || sent.withhold() {
				cancel(fmt.Errorf("timed out after %s", patience.Round(100*time.Millisecond)))
			}
		}).Stop()
	}
	if c.Remote() {
		defer time.AfterFunc(remoteTimeout, func() { cancel(fmt.Errorf("timed out after %s", remoteTimeout)) }).Stop()
	}
	req, err := c.newRequest(ctx, e, r, sent)
	if err != nil {
		return err
	}
	err = c.exchange(req, e, out)
	if err == nil || !r.Change {
		return err
	}
	refused, responded := errors.AsType[*ResponseError](err)
	switch {
	case sent.withhold():
		if responded {
			refused.Outcome = NotMade
		}
		return err
	case responded && (!refused.foreign || refused.Status < http.StatusInternalServerError):
		return err
	}
	return &UnknownOutcomeError{err}
}

// newRequest returns the HTTP request for r. sent records its delivery.
func (c *Conn) newRequest(ctx context.Context, e *endpoint, r *Request, sent *delivery) (*http.Request, error) {
	body, gated := r.Body, r.Change && c.Remote()
	if gated && body == nil {
		body = []byte("{}")
	}
	if !gated {
		ctx = httptrace.WithClientTrace(ctx, &httptrace.ClientTrace{GotConn: func(httptrace.GotConnInfo) { sent.start() }})
	}
	req, err := http.NewRequestWithContext(ctx, r.Method, e.base+r.Path, bytes.NewReader(body))
	if err != nil {
		return nil, err
	}
	if body != nil {
		req.Header.Set("Content-Type", "application/json")
	}
	if gated {
		// The body is only sent when the director asks for it, and no route makes a change without its body. So the outcome is known if
		// the director hangs, has closed an idle connection, or rejects the client certificate after the handshake (TLS 1.3).
		req.Header.Set("Expect", "100-continue")
		req.Body, req.GetBody = io.NopCloser(gatedBody{bytes.NewReader(body), sent}), nil
	}
	if !c.Remote() {
		return req, nil
	}
	token, err := c.remote.token()
	if token != "" {
		req.Header.Set("Authorization", "Bearer "+token)
	}
	return req, err
}

// exchange sends req and reads the response. It follows no redirect, which would pass the token to another server.
func (c *Conn) exchange(req *http.Request, e *endpoint, out any) error {
	resp, err := c.transport.RoundTrip(req)
	if err != nil {
		return c.noResponse(req.Context(), e, "no response from", err)
	}
	defer func() { _ = resp.Body.Close() }()
	limit := MaxBody
	switch req.URL.Path {
	case "/v1/services", "/v1/status", "/v1/cluster", "/v1/checks":
		limit = maxListing
	}
	b, err := io.ReadAll(io.LimitReader(resp.Body, int64(limit)+1))
	switch {
	case err != nil:
		return c.noResponse(req.Context(), e, "lost the connection to", err)
	case len(b) > limit:
		return fmt.Errorf("the response of %s exceeds %d bytes", e.where, limit)
	case resp.StatusCode/100 != 2:
		return c.responseError(e, resp, b)
	case out == nil:
		return nil
	}
	if err := json.Unmarshal(b, out); err != nil {
		return fmt.Errorf("invalid response of %s: %w", e.where, phrase.RequestError(err))
	}
	return nil
}

func (c *Conn) noResponse(ctx context.Context, e *endpoint, what string, err error) error {
	if ctx.Err() != nil {
		err = context.Cause(ctx)
	}
	if op, ok := errors.AsType[*net.OpError](err); ok && op.Op == "dial" {
		what, err = "cannot connect to", op.Err
		if call, ok := errors.AsType[*os.SyscallError](err); ok {
			err = call.Err
		}
	}
	err = fmt.Errorf("%s %s at %s: %w", what, c.daemon, e.where, phrase.RequestError(err))
	return &NoResponseError{Err: err, Where: e.where, Daemon: c.daemon}
}

func (c *Conn) responseError(e *endpoint, resp *http.Response, body []byte) *ResponseError {
	out := &ResponseError{Status: resp.StatusCode, Body: body}
	out.foreign = json.Unmarshal(body, out) != nil || out.Text == ""
	switch {
	case out.foreign:
		out.Text = fmt.Sprintf("the director at %s returned %s", e.where, resp.Status)
		if c.Remote() && (out.Status == http.StatusNotFound || out.Status == http.StatusMethodNotAllowed) {
			out.Text += ": its version does not serve the API over HTTPS, or this is another program"
		}
	case c.Remote() && (out.Status == http.StatusUnauthorized || len(c.endpoints) > 1 && out.Status >= http.StatusTooManyRequests):
		out.Text = e.where + ": " + out.Text
	}
	return out
}
