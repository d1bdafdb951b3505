package api

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"

	"github.com/drover-lb/drover/api/spec"
	"github.com/drover-lb/drover/cluster/gossip"
	"github.com/drover-lb/drover/internal/admin"
	"github.com/drover-lb/drover/internal/admin/apiconn"
	"github.com/drover-lb/drover/internal/conf/distconf"
)

// MaxSpec limits the size of a replicated specification, in bytes: about 150,000 real servers.
const MaxSpec = 8 << 20

// AgentSocket is the socket of a real server's agent, for its status, its host's drains and, on a voter, restart requests.
const AgentSocket = "/run/drover/realserver.sock"

// Daemon returns the name of the daemon that listens on a socket: the director, unless it is the default socket of another one.
func Daemon(socket string) string {
	switch socket {
	case AgentSocket:
		return "drover-realserver"
	case distconf.DefaultSocket:
		return "drover-distributor"
	}
	return "the director"
}

// Client sends requests to a director.
type Client struct{ conn *apiconn.Conn }

// NewClient returns a client without credentials; see [Connect].
func NewClient(where string) (*Client, error) { return Connect(where, apiconn.Credentials{}) }

// Connect returns a client for the path of a socket, an http URL of a tunnel to a socket, or a comma-separated list of https URLs.
// The credentials are only used for the latter.
func Connect(where string, credentials apiconn.Credentials) (*Client, error) {
	if where == "" {
		where = spec.DefaultSocket
	}
	return connect(where, Daemon(where), credentials)
}

// NewDistributorClient is like [NewClient] for the socket of a distributor.
func NewDistributorClient(socket string) (*Client, error) {
	return connect(cmp.Or(socket, distconf.DefaultSocket), Daemon(distconf.DefaultSocket), apiconn.Credentials{})
}

func connect(where, daemon string, credentials apiconn.Credentials) (*Client, error) {
	conn, err := apiconn.New(apiconn.Split(where), daemon, credentials)
	if err != nil {
		return nil, err
	}
	return &Client{conn}, nil
}

// Remote reports whether the client uses HTTPS, where the role of its user limits the requests.
func (c *Client) Remote() bool { return c.conn.Remote() }

// Pin makes the client stay with the first director that responds.
func (c *Client) Pin() { c.conn.Pin() }

// Do sends in as JSON unless it is nil, and decodes the response into out unless that is nil. ctx limits the wait. An error is an
// [*admin.Error] if the daemon rejected the request, and an [*apiconn.NoResponseError] if none responded. If in is a change that a director
// may have received, the error is always an [*admin.Error] with its outcome. Over HTTPS, that applies to every request that changes
// something. Commands use [Route.Call] instead.
func (c *Client) Do(ctx context.Context, method, path string, in, out any) error {
	_, handover := in.(gossip.Handover)
	r := apiconn.Request{Method: method, Path: path}
	r.Change = handover || isChange(in) || c.Remote() && method != http.MethodGet && !isDryRun(in)
	if in != nil {
		var err error
		if r.Body, err = json.Marshal(in); err != nil {
			return err
		}
	}
	err := c.conn.Do(ctx, r, out)
	if unknown, ok := errors.AsType[*apiconn.UnknownOutcomeError](err); ok {
		if isChange(in) {
			return admin.UnknownOutcome(unknown.Err)
		}
		return &admin.Error{Status: http.StatusServiceUnavailable, Outcome: admin.Unknown,
			Text: fmt.Sprintf("%v; drover status shows the state", err)}
	}
	refused, ok := errors.AsType[*apiconn.ResponseError](err)
	if !ok {
		return err
	}
	e := new(admin.Error)
	_ = json.Unmarshal(refused.Body, e) // it may be the response of another program
	e.Status, e.Text = refused.Status, refused.Text
	if isChange(in) {
		e.Outcome = cmp.Or(e.Outcome, admin.NotMade) // errors without one precede the change, such as a wrong token
	}
	return e
}

// IsMissingRoute reports whether err is the response of a daemon to a route that its kind lacks.
func IsMissingRoute(err error) bool {
	refused, ok := errors.AsType[*admin.Error](err)
	return ok && refused.Status == http.StatusNotFound
}
