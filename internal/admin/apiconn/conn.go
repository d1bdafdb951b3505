// Package apiconn sends requests to the API of a daemon, through its socket or over HTTPS, and fails over between directors.
//
// It needs no module other than golang.org/x/text, because the public package client depends on it.
package apiconn

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/netip"
	"net/url"
	"strings"
	"sync/atomic"
	"time"
)

// MaxBody limits the size of a request and a response, in bytes.
const MaxBody = 16 << 20

const (
	socketTimeout = 2 * time.Second
	// connectTimeout limits each of the TCP and TLS handshakes.
	connectTimeout = 10 * time.Second
	// remoteTimeout limits a request over HTTPS. It is longer than the time limit of every route.
	remoteTimeout = 40 * time.Second
	// idleTimeout is shorter than those of the daemons, so that they do not close a connection while a request is being sent.
	idleTimeout = 30 * time.Second
)

// endpoint is the address of one daemon.
type endpoint struct {
	where string // as the user wrote it
	base  string // the URL without a path
}

// Conn is a connection to a daemon, or to any one of several directors. It is safe for concurrent use.
type Conn struct {
	endpoints []endpoint
	daemon    string       // its name in errors
	remote    *Credentials // nil unless the endpoints use HTTPS
	transport http.RoundTripper

	// preferred is the index of the endpoint that requests try first: the last one that has responded.
	preferred atomic.Int32
	pin       atomic.Bool
	responded atomic.Bool
}

// Split splits a comma-separated list of URLs. The path of a socket may contain commas.
func Split(list string) []string {
	if !strings.Contains(list, ",") || strings.HasPrefix(list, "/") || strings.HasPrefix(list, "unix:") {
		return []string{list}
	}
	return strings.FieldsFunc(list, func(c rune) bool { return c == ',' || c == ' ' })
}

// IsRemote reports whether an address is an https URL.
func IsRemote(address string) bool { return strings.HasPrefix(strings.ToLower(address), "https://") }

// New returns a connection without opening it. addresses has https URLs, or else one of these: the path of a socket, optionally as
// unix:///PATH, or an http URL of this host, for a tunnel to a socket. Credentials are only sent over HTTPS. daemon is the name of
// the peer in errors, such as "the director".
func New(addresses []string, daemon string, credentials Credentials) (*Conn, error) {
	if len(addresses) == 0 {
		return nil, errors.New("the list of directors is empty")
	}
	transport := &http.Transport{IdleConnTimeout: idleTimeout}
	c := &Conn{daemon: daemon, transport: transport}
	if path := strings.TrimPrefix(addresses[0], "unix://"); strings.HasPrefix(path, "/") && len(addresses) == 1 {
		d := &net.Dialer{Timeout: socketTimeout}
		transport.DialContext = func(ctx context.Context, _, _ string) (net.Conn, error) { return d.DialContext(ctx, "unix", path) }
		c.endpoints = []endpoint{{where: path, base: "http://director"}}
		return c, nil
	}
	for _, address := range addresses {
		e, err := parseURL(address)
		if err != nil {
			return nil, err
		}
		if len(addresses) > 1 && !IsRemote(address) {
			return nil, fmt.Errorf("director %q cannot be in a list: only https URLs can", address)
		}
		c.endpoints = append(c.endpoints, e)
	}
	if !IsRemote(addresses[0]) {
		return c, nil
	}
	var err error
	if transport.TLSClientConfig, err = credentials.load(); err != nil {
		return nil, err
	}
	c.remote = &credentials
	transport.Proxy = http.ProxyFromEnvironment
	transport.DialContext = (&net.Dialer{Timeout: connectTimeout}).DialContext
	transport.TLSHandshakeTimeout = connectTimeout
	transport.ExpectContinueTimeout = 2 * remoteTimeout // never send a body that the director has not asked for
	return c, nil
}

func parseURL(address string) (endpoint, error) {
	u, err := url.Parse(address)
	switch {
	case strings.Contains(address, "@") && strings.Contains(address, "://"):
		return endpoint{}, errors.New("the URL of a director must not contain a user or a token: put the token into a file")
	case err != nil || u.Host == "" || u.Scheme != "http" && u.Scheme != "https":
		return endpoint{}, fmt.Errorf("director %q is neither the absolute path of a socket nor https://HOST:PORT", address)
	case strings.ContainsAny(address, "?#") || strings.HasSuffix(strings.TrimSuffix(u.Path, "/"), "/v1"):
		return endpoint{}, fmt.Errorf("director %q must end after the port, such as %s://%s", address, u.Scheme, u.Host)
	}
	ip, _ := netip.ParseAddr(u.Hostname())
	if u.Scheme == "http" && u.Hostname() != "localhost" && !ip.IsLoopback() {
		return endpoint{}, fmt.Errorf("director %q is on another host: use https:// and the address of http: tls in its file", address)
	}
	return endpoint{where: address, base: strings.TrimSuffix(address, "/")}, nil
}

// Remote reports whether the connection uses HTTPS.
func (c *Conn) Remote() bool { return c.remote != nil }

// Pin ends the failover once a director has responded, for requests that refer to its earlier responses.
func (c *Conn) Pin() { c.pin.Store(true) }

// Close closes idle connections.
func (c *Conn) Close() {
	if t, ok := c.transport.(*http.Transport); ok {
		t.CloseIdleConnections()
	}
}
