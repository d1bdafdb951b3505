// Package client is the Go client for the common tasks at a Drover director: status, apply, verify, roll back and drain.
//
// It uses a director's socket, or HTTPS with a token or a client certificate, and its only dependency is golang.org/x/text. With several
// directors, a request goes to the next one if a director fails, but a change is never repeated if it may have been made: see
// [ErrOutcomeUnknown]. Use keyed fields for all structs; later versions may add fields.
package client

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"time"

	"github.com/drover-lb/drover/internal/admin"
	"github.com/drover-lb/drover/internal/admin/apiconn"
)

const (
	defaultSocket = admin.DirectorSocket
	// requestTimeout limits a request, with all directors that it tries.
	requestTimeout = time.Minute
)

// extensible prevents comparisons and unkeyed literals of a struct, so that it can get fields of any type.
type extensible [0]func()

// Config has the addresses of directors, and the credentials for HTTPS. The token and the client certificate may be replaced in their
// files at any time.
type Config struct {
	_ extensible
	// Directors has URLs such as https://director1:9443, or the path of one socket. The default is /run/drover/director.sock.
	Directors []string
	Token     string // unless there is a TokenFile
	TokenFile string
	CAFile    string // PEM; by default, the CAs of the system are trusted
	CertFile  string // PEM client certificate
	KeyFile   string // PEM; by default, CertFile has the key
}

// Client sends requests to the directors of one cluster. It is safe for concurrent use. Each request ends with its context, or after a
// minute.
type Client struct {
	conn   *apiconn.Conn
	config *Config
}

// New validates the configuration and reads its files. It does not connect.
func New(config Config) (*Client, error) {
	if len(config.Directors) == 0 {
		config.Directors = []string{defaultSocket}
	}
	conn, err := apiconn.New(config.Directors, "the director", apiconn.Credentials{Token: config.Token, TokenFile: config.TokenFile,
		CAFile: config.CAFile, CertFile: config.CertFile, KeyFile: config.KeyFile})
	if err != nil {
		return nil, err
	}
	config.Directors = slices.Clone(config.Directors)
	return &Client{conn, &config}, nil
}

// Close closes idle connections.
func (c *Client) Close() { c.conn.Close() }

// ErrOutcomeUnknown matches, with [errors.Is], the error of a change that may have been made or may still come into force. After any
// other error, the change has not been made.
var ErrOutcomeUnknown = errors.New("it is unknown whether the change was made")

// Error is the response of a director to a request that has failed.
type Error struct {
	_ extensible
	// Status is the HTTP status, such as 400 for an invalid specification, 401 for an unknown token, 403 for a role that does not permit
	// the request, 409 if IfVersion is not in force, and 412 if a change violates min_servers.
	Status  int
	Message string // for people; its wording may change

	// AddressesInUse has the new VIPs of a source that the specification or other hosts use.
	AddressesInUse []netip.Addr
	unknown        bool
	repeatable     bool
}

func (e *Error) Error() string { return e.Message }

// Is reports whether target is [ErrOutcomeUnknown], and the director does not know the outcome.
func (e *Error) Is(target error) bool { return e.unknown && target == ErrOutcomeUnknown }

// do sends in as JSON unless it is nil, and decodes the response into out. change is set if the request must not be repeated.
func (c *Client) do(ctx context.Context, method, path string, change bool, in, out any) (err error) {
	r := apiconn.Request{Method: method, Path: path, Change: change}
	if in != nil {
		if r.Body, err = json.Marshal(in); err != nil {
			return err
		}
	}
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	err = c.conn.Do(ctx, r, out)
	if lost, ok := errors.AsType[*apiconn.UnknownOutcomeError](err); ok {
		return fmt.Errorf("%w: %w", ErrOutcomeUnknown, lost.Err)
	}
	if e, ok := errors.AsType[*apiconn.ResponseError](err); ok {
		unknown := e.Outcome == apiconn.Unknown || change && e.Status >= 500 && e.Outcome != apiconn.NotMade
		var details admin.Error
		_ = json.Unmarshal(e.Body, &details) // it may be the response of a proxy
		details.Status = e.Status
		return &Error{Status: e.Status, Message: e.Text, AddressesInUse: details.Addresses, unknown: unknown, repeatable: details.Repeatable()}
	}
	return err
}
