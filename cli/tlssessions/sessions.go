// Package tlssessions tests whether a site resumes TLS sessions on all of its servers.
package tlssessions

import (
	"bufio"
	"context"
	"crypto/tls"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"time"

	"github.com/urfave/cli/v2"

	"github.com/drover-lb/drover/internal/conf"
	"github.com/drover-lb/drover/internal/textfile"
)

const (
	visitTimeout = 10 * time.Second
	maxTries     = 5       // attempts to resume a session on another server
	maxPage      = 1 << 20 // maximum size of a response, in bytes
)

// Session is a TLS session that can be resumed.
type Session struct {
	Version uint16 `json:"version"`
	Server  string `json:"server"` // that created it
	Ticket  []byte `json:"ticket"`
	State   []byte `json:"state"`
}

// Visitor requests pages from a site.
type Visitor struct{ Address, Name, Header string }

// ResumeSaved resumes the sessions in a file.
func (v *Visitor) ResumeSaved(c *cli.Context, path string) error {
	b, err := textfile.ReadArgument(path, conf.MaxFileSize)
	if err != nil {
		return cli.Exit(err, 2)
	}
	b, err = textfile.Decode(b)
	if err != nil {
		return cli.Exit(fmt.Errorf("%s: %w", path, err), 2)
	}
	var list []Session
	if err := json.Unmarshal(b, &list); err != nil {
		return cli.Exit(fmt.Sprintf("%s is not a file of saved sessions: %v", path, err), 2)
	}
	by := make(map[uint16]*Tally)
	for i := range list {
		t := by[list[i].Version]
		if t == nil {
			t = new(Tally)
			by[list[i].Version] = t
		}
		if err := t.Add(v.Resume(c.Context, &list[i])); err != nil {
			return err
		}
	}
	failed := len(list) == 0
	for _, version := range []uint16{tls.VersionTLS12, tls.VersionTLS13} {
		if t := by[version]; t != nil {
			failed = t.Print(c.App.Writer, version, v.Header != "") || failed
		}
	}
	return NotAll(failed)
}

// Begin creates a new session.
func (v *Visitor) Begin(ctx context.Context, version uint16) (*Session, error) {
	var cache latest
	_, server, err := v.visit(ctx, version, &cache)
	if err != nil {
		return nil, err
	}
	if cache.s == nil {
		return nil, fmt.Errorf("%s issues no session tickets with %s", v.Address, tls.VersionName(version))
	}
	ticket, state, err := cache.s.ResumptionState()
	if err != nil {
		return nil, err
	}
	b, err := state.Bytes()
	return &Session{Version: version, Server: server, Ticket: ticket, State: b}, err
}

// Resume tries to resume a session, and reports whether that succeeded on a different server than the one that created it. As the load balancer may
// choose the same server again, it makes several attempts.
func (v *Visitor) Resume(ctx context.Context, s *Session) (resumed, elsewhere bool, err error) {
	for range maxTries {
		if resumed, elsewhere, err = v.resumeOnce(ctx, s); err != nil || !resumed || elsewhere || v.Header == "" {
			break
		}
	}
	return resumed, elsewhere, err
}

func (v *Visitor) resumeOnce(ctx context.Context, s *Session) (resumed, elsewhere bool, err error) {
	state, err := tls.ParseSessionState(s.State)
	if err != nil {
		return false, false, err
	}
	var cache latest
	if cache.s, err = tls.NewResumptionState(s.Ticket, state); err != nil {
		return false, false, err
	}
	resumed, server, err := v.visit(ctx, s.Version, &cache)
	return resumed, server != s.Server, err
}

// visit requests a page, with the cached session if there is one. TLS 1.3 sends tickets together with the response.
func (v *Visitor) visit(ctx context.Context, version uint16, cache tls.ClientSessionCache) (resumed bool, server string, err error) {
	ctx, cancel := context.WithTimeoutCause(ctx, visitTimeout, errors.New("no response"))
	defer cancel()
	d := tls.Dialer{Config: &tls.Config{ServerName: v.Name, InsecureSkipVerify: true, MinVersion: version, MaxVersion: version, ClientSessionCache: cache}}
	conn, err := d.DialContext(ctx, "tcp", v.Address)
	if err != nil {
		return false, "", err
	}
	defer conn.Close()
	if deadline, ok := ctx.Deadline(); ok {
		if err := conn.SetDeadline(deadline); err != nil {
			return false, "", err
		}
	}
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, "https://"+v.Name+"/", nil)
	if err != nil {
		return false, "", err
	}
	req.Close = true
	if err := req.Write(conn); err != nil {
		return false, "", err
	}
	res, err := http.ReadResponse(bufio.NewReader(conn), req)
	if err != nil {
		return false, "", fmt.Errorf("%s: %w", v.Address, err)
	}
	defer res.Body.Close()
	if _, err := io.Copy(io.Discard, io.LimitReader(res.Body, maxPage)); err != nil {
		return false, "", fmt.Errorf("%s: %w", v.Address, err)
	}
	if v.Header != "" {
		if server = res.Header.Get(v.Header); server == "" {
			return false, "", fmt.Errorf("the response of %s has no header %s", v.Address, v.Header)
		}
	}
	return conn.(*tls.Conn).ConnectionState().DidResume, server, nil
}

// Tally counts sessions.
type Tally struct{ all, resumed, elsewhere int }

func (t *Tally) Add(resumed, elsewhere bool, err error) error {
	if err != nil {
		return err
	}
	t.all++
	if resumed {
		t.resumed++
		if elsewhere {
			t.elsewhere++
		}
	}
	return nil
}

// Print prints the counts, and reports whether any session was not resumed.
func (t *Tally) Print(w io.Writer, version uint16, servers bool) (missing bool) {
	fmt.Fprintf(w, "%s: %d of %d sessions resumed", tls.VersionName(version), t.resumed, t.all)
	if servers {
		fmt.Fprintf(w, ", %d on another real server", t.elsewhere)
	}
	fmt.Fprintln(w)
	return t.resumed < t.all || servers && t.elsewhere < t.all
}

// latest is a cache for one session.
type latest struct{ s *tls.ClientSessionState }

func (l *latest) Get(string) (*tls.ClientSessionState, bool) { return l.s, l.s != nil }

func (l *latest) Put(_ string, s *tls.ClientSessionState) { l.s = s }

func NotAll(failed bool) error {
	if failed {
		return cli.Exit("", 1)
	}
	return nil
}
