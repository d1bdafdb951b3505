package speaker

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"strings"
	"time"
)

// maxStatus limits the size of a response, in bytes.
const maxStatus = 16 << 20

// Client is the client of a speaker.
type Client struct {
	socket string
	http   *http.Client
}

// NewClient returns a client for the speaker at a socket path.
func NewClient(socket string) *Client {
	d := &net.Dialer{Timeout: 2 * time.Second}
	return &Client{socket: socket, http: &http.Client{Transport: &http.Transport{
		DialContext: func(ctx context.Context, _, _ string) (net.Conn, error) { return d.DialContext(ctx, "unix", socket) },
	}}}
}

// Close closes idle connections.
func (c *Client) Close() { c.http.CloseIdleConnections() }

// Tell sends a new configuration to the speaker, and returns the resulting status. ctx must have a timeout.
func (c *Client) Tell(ctx context.Context, cfg *Config) (*Status, error) {
	b, err := json.Marshal(cfg)
	if err != nil {
		return nil, err
	}
	return c.do(ctx, http.MethodPut, bytes.NewReader(b))
}

func (c *Client) do(ctx context.Context, method string, body io.Reader) (*Status, error) {
	req, err := http.NewRequestWithContext(ctx, method, "http://speaker"+Path, body)
	if err != nil {
		return nil, err
	}
	resp, err := c.http.Do(req)
	if err != nil {
		if ctx.Err() != nil {
			err = context.Cause(ctx)
		}
		var op *net.OpError
		if errors.As(err, &op) && op.Op == "dial" {
			err = op.Err
		}
		return nil, fmt.Errorf("no speaker answers at %s (is drover-speaker running?): %w", c.socket, err)
	}
	defer resp.Body.Close()
	b, err := io.ReadAll(io.LimitReader(resp.Body, maxStatus))
	if err != nil {
		return nil, fmt.Errorf("lost the connection to the speaker at %s: %w", c.socket, err)
	}
	if resp.StatusCode != http.StatusOK {
		var e struct {
			Text string `json:"error"`
		}
		if json.Unmarshal(b, &e) != nil || e.Text == "" {
			e.Text = strings.TrimSpace(resp.Status)
		}
		return nil, fmt.Errorf("the speaker at %s rejected the configuration: %s", c.socket, e.Text)
	}
	out := new(Status)
	if err := json.Unmarshal(b, out); err != nil {
		return nil, fmt.Errorf("invalid response from the speaker at %s: %w", c.socket, err)
	}
	return out, nil
}
