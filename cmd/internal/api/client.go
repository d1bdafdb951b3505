package api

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
	"net/netip"
	"net/url"
	"os"
	"strings"
	"sync/atomic"
	"time"

	"github.com/drover-lb/drover/controller/spec"
	"github.com/drover-lb/drover/distributor/config"
	"github.com/drover-lb/drover/internal/gossip"
)

// MaxBody limits the size of a request and a response, in bytes.
const MaxBody = 16 << 20

// MaxSpec limits the size of a replicated specification, in bytes: about 150,000 real servers.
const MaxSpec = 8 << 20

// DefaultSocket is the path of a director's socket unless its file specifies another one.
const DefaultSocket = spec.DefaultSocket

// ErrNoDirector is returned if no director responded.
type ErrNoDirector struct {
	Err   error
	Where string // path or URL
}

func (e *ErrNoDirector) Error() string { return e.Err.Error() }
func (e *ErrNoDirector) Unwrap() error { return e.Err }

// AgentSocket is the socket of a real server's agent, for its status and, on a voter, for restart requests.
const AgentSocket = "/run/drover/realserver.sock"

// Daemon returns the name of the daemon that listens on a socket: the director, unless it is the default socket of another one.
func Daemon(socket string) string {
	switch socket {
	case AgentSocket:
		return "drover-realserver"
	case config.DefaultSocket:
		return "drover-distributor"
	}
	return "the director"
}

// Client sends requests to a director.
type Client struct {
	where string
	base  string
	http  *http.Client
}

// NewClient returns a client for the path of a socket, optionally as unix:///PATH, or for an http URL of this host. Directors
// listen only on their sockets, whose permissions control the access. A tunnel makes the socket of another host
// available, for example ssh -L 8080:/run/drover/director.sock.
func NewClient(where string) (*Client, error) {
	if where == "" {
		where = DefaultSocket
	}
	if path, ok := strings.CutPrefix(where, "unix://"); ok && strings.HasPrefix(path, "/") {
		where = path
	}
	if strings.HasPrefix(where, "/") {
		d := &net.Dialer{Timeout: 2 * time.Second}
		return &Client{where: where, base: "http://director", http: &http.Client{Transport: &http.Transport{
			DialContext: func(ctx context.Context, _, _ string) (net.Conn, error) { return d.DialContext(ctx, "unix", where) },
		}}}, nil
	}
	u, err := url.Parse(where)
	if err != nil || u.Scheme != "http" || u.Host == "" {
		return nil, fmt.Errorf("director %q is neither the path of a socket nor http://127.0.0.1:PORT", where)
	}
	if ip, err := netip.ParseAddr(u.Hostname()); u.Hostname() != "localhost" && (err != nil || !ip.IsLoopback()) {
		return nil, fmt.Errorf("director %q is on another host: directors listen at their sockets only; ssh -L 8080:%s HOST makes a tunnel, and --director http://127.0.0.1:8080 uses it", where, DefaultSocket)
	}
	return &Client{where: where, base: strings.TrimSuffix(where, "/"), http: &http.Client{}}, nil
}

// Document returns the specification in force.
func (c *Client) Document(ctx context.Context) (*Document, error) {
	out := new(Document)
	return out, c.Do(ctx, "GET", "/v1/spec", nil, out)
}

// Services returns the state of the services.
func (c *Client) Services(ctx context.Context) (*Services, error) {
	out := new(Services)
	return out, c.Do(ctx, "GET", "/v1/services", nil, out)
}

// History returns the versions of the specification, newest first, without their content.
func (c *Client) History(ctx context.Context) (out []Entry, err error) {
	err = c.Do(ctx, "GET", "/v1/history", nil, &out)
	return out, err
}

// Version returns a version of the specification with its content.
func (c *Client) Version(ctx context.Context, version string) (*Entry, error) {
	out := new(Entry)
	return out, c.Do(ctx, "GET", "/v1/history/"+url.PathEscape(version), nil, out)
}

// Do sends in as JSON unless it is nil, and decodes the response into out unless that is nil. ctx limits the wait. An error
// is an [*Error] if the director rejected the request, and an [*ErrNoDirector] if none responded. If in is a [Change] that a director may
// have received, the error is always an [*Error] with its outcome.
func (c *Client) Do(ctx context.Context, method, path string, in, out any) error {
	if !isChange(in) {
		return c.do(ctx, method, path, in, out)
	}
	var connected atomic.Bool
	trace := &httptrace.ClientTrace{GotConn: func(httptrace.GotConnInfo) { connected.Store(true) }}
	err := c.do(httptrace.WithClientTrace(ctx, trace), method, path, in, out)
	var refused *Error
	switch {
	case err == nil || !connected.Load():
		return err
	case errors.As(err, &refused):
		return gossip.InferOutcome(refused)
	}
	return gossip.UnknownOutcome(err)
}

func (c *Client) do(ctx context.Context, method, path string, in, out any) error {
	var body io.Reader
	if in != nil {
		b, err := json.Marshal(in)
		if err != nil {
			return err
		}
		body = bytes.NewReader(b)
	}
	req, err := http.NewRequestWithContext(ctx, method, c.base+path, body)
	if err != nil {
		return err
	}
	resp, err := c.http.Do(req)
	if err != nil {
		if ctx.Err() != nil {
			err = context.Cause(ctx)
		}
		text := "no response from %s at %s: %w"
		var op *net.OpError
		if errors.As(err, &op) && op.Op == "dial" {
			text, err = "cannot connect to %s at %s: %w", op.Err
			var call *os.SyscallError
			if errors.As(err, &call) {
				err = call.Err
			}
		}
		return &ErrNoDirector{fmt.Errorf(text, Daemon(c.where), c.where, err), c.where}
	}
	defer resp.Body.Close()
	b, err := io.ReadAll(io.LimitReader(resp.Body, MaxBody+1))
	switch {
	case err != nil && ctx.Err() != nil:
		return &ErrNoDirector{fmt.Errorf("lost the connection to %s at %s: %w", Daemon(c.where), c.where, context.Cause(ctx)), c.where}
	case err != nil:
		return &ErrNoDirector{fmt.Errorf("lost the connection to %s at %s: %w", Daemon(c.where), c.where, err), c.where}
	case len(b) > MaxBody:
		return fmt.Errorf("the response of %s exceeds %d bytes", c.where, MaxBody)
	}
	if resp.StatusCode/100 != 2 {
		e := &Error{Status: resp.StatusCode}
		if json.Unmarshal(b, e) != nil || e.Text == "" {
			e.Text = fmt.Sprintf("the director at %s returned %s", c.where, resp.Status)
		}
		return e
	}
	if out == nil {
		return nil
	}
	if err := json.Unmarshal(b, out); err != nil {
		return fmt.Errorf("invalid response of %s: %w", c.where, err)
	}
	return nil
}
