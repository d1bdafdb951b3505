package access

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"net"
	"net/http"
	"strings"
	"time"

	"github.com/drover-lb/drover/internal/phrase"
)

// Action is what a request does, for the audit trail.
type Action string

// The actions. Successful requests with the action Query are neither logged nor counted.
const (
	Query    Action = "query"
	Change   Action = "change"
	Preview  Action = "preview"
	ReadSpec Action = "read_specification"
)

// Results of requests in the audit trail.
const (
	resultOK              = "ok"
	resultUnauthenticated = "unauthenticated"
	resultForbidden       = "forbidden"
	resultRejected        = "rejected"
	resultFailed          = "failed"
)

const (
	// socketAddress is the address of the clients of a Unix socket.
	socketAddress = "socket"
	// maxLogged limits each text from a client in the log, in bytes.
	maxLogged = 200
	// failureDelay slows down the responses to a client that fails repeatedly. It is shorter than the time after which clients try the
	// next director.
	failureDelay = 500 * time.Millisecond
)

// entry is a request in the audit trail. Only the goroutine of the request uses it.
type entry struct {
	action        Action
	user, role    string
	address       string
	route, path   string
	reason, token string // of a request without a user
	status        int
}

type entryKey struct{}

// entryOf returns the entry of a request, or an unused one if the request is not audited.
func entryOf(ctx context.Context) *entry {
	if e, ok := ctx.Value(entryKey{}).(*entry); ok {
		return e
	}
	return new(entry)
}

// AuditAction sets the action of a request. The default is Query for GET and HEAD, and Change for other methods.
func AuditAction(ctx context.Context, a Action) { entryOf(ctx).action = a }

// AuditDryRun makes a change a Preview if dryRun is set.
func AuditDryRun(ctx context.Context, dryRun bool) {
	if dryRun {
		AuditAction(ctx, Preview)
	}
}

// AuditRoute sets the pattern of the route that serves a request.
func AuditRoute(ctx context.Context, pattern string) { entryOf(ctx).route = pattern }

// AuditName sets the user of a request on a socket, or in a session.
func AuditName(ctx context.Context, name string) { entryOf(ctx).user = name }

// AuditUser records the result of [Loaded.Authenticate].
func AuditUser(ctx context.Context, u *User, err error) {
	e := entryOf(ctx)
	if unknown, ok := errors.AsType[*UnknownError](err); ok {
		e.user, e.reason, e.token = unknown.Claimed, unknown.text, unknown.fingerprint
	} else if u != nil {
		e.user, e.role = u.Name, u.Grant()
	}
}

// Audit returns a handler that logs and counts the changes, the reads of the specification and the rejected requests of next.
func (m *Monitor) Audit(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		path := phrase.Line(r.URL.EscapedPath(), maxLogged)
		e := &entry{action: Change, address: socketAddress, route: phrase.Line(r.Method+" "+path, maxLogged), path: path}
		if r.Method == http.MethodGet || r.Method == http.MethodHead {
			e.action = Query
		}
		if host, _, err := net.SplitHostPort(r.RemoteAddr); err == nil {
			e.address = host
		}
		aw := &auditWriter{ResponseWriter: w, respond: func(status int) {
			e.status = status
			if m.record(e) {
				select {
				case <-time.After(failureDelay):
				case <-r.Context().Done():
				}
			}
		}}
		next.ServeHTTP(aw, r.WithContext(context.WithValue(r.Context(), entryKey{}, e)))
		aw.begin(http.StatusOK)
	})
}

// AuditHandshake records a connection whose client certificate was rejected.
func (m *Monitor) AuditHandshake(from net.Addr, name string, err error) {
	host, _, _ := net.SplitHostPort(from.String())
	m.record(&entry{action: Query, address: host, route: "TLS handshake", status: http.StatusUnauthorized,
		reason: "the certificate for " + quoteName(name) + " is not valid: " + err.Error()})
}

// result returns the result of a request; "" if it does not belong in the audit trail.
func (e *entry) result() string {
	switch {
	case e.status == http.StatusUnauthorized:
		return resultUnauthenticated
	case e.status == http.StatusForbidden, e.status == http.StatusMisdirectedRequest:
		return resultForbidden
	case e.action == Query && (e.status/100 != 4 || e.address == socketAddress || !strings.HasPrefix(e.path, "/v1/")):
		return "" // browsers look for files, and commands probe the routes of a socket
	case e.status/100 == 4:
		return resultRejected
	case e.status/100 == 5:
		return resultFailed
	}
	return resultOK
}

// record logs and counts a request, and reports whether its response must be delayed.
func (m *Monitor) record(e *entry) (delay bool) {
	result := e.result()
	if result == "" {
		return false
	}
	m.requests.WithLabelValues(string(e.action), result).Inc()
	denied := result == resultUnauthenticated || result == resultForbidden
	// Each change and each preview of a known user gets a line of its own.
	if denied || e.user == "" || e.action == Query || e.action == ReadSpec {
		key := series{network: networkOf(e.address), user: e.user, action: e.action, result: result}
		if result == resultOK {
			key.path = e.path
		}
		if m.repeats.suppress(key) {
			return result == resultUnauthenticated
		}
	}
	attrs := []any{"who", e.who(), "user", phrase.Line(e.user, maxLogged), "address", e.address, "action", string(e.action),
		"route", e.route, "status", e.status, "result", result}
	for _, a := range [][2]string{{"role", e.role}, {"reason", phrase.Line(e.reason, 2*maxLogged)}, {"token_hash", e.token}} {
		if a[1] != "" {
			attrs = append(attrs, a[0], a[1])
		}
	}
	if strings.Contains(e.route, "{") {
		attrs = append(attrs, "path", e.path)
	}
	m.log.Log(context.Background(), levelOf(result), "API request", attrs...)
	return false
}

// who returns the sender as the history shows it.
func (e *entry) who() string {
	name := phrase.Line(cmp.Or(e.user, "-"), maxLogged)
	if e.address == socketAddress {
		return name
	}
	return name + "@" + e.address
}

func levelOf(result string) slog.Level {
	if result == resultUnauthenticated || result == resultForbidden {
		return slog.LevelWarn
	}
	return slog.LevelInfo
}

// auditWriter calls respond before the client can see a response.
type auditWriter struct {
	http.ResponseWriter
	respond func(status int) // nil after the call
}

func (w *auditWriter) begin(status int) {
	if respond := w.respond; respond != nil {
		w.respond = nil
		respond(status)
	}
}

// WriteHeader implements [http.ResponseWriter].
func (w *auditWriter) WriteHeader(status int) {
	w.begin(status)
	w.ResponseWriter.WriteHeader(status)
}

// Write implements [http.ResponseWriter].
func (w *auditWriter) Write(b []byte) (int, error) {
	w.begin(http.StatusOK)
	return w.ResponseWriter.Write(b)
}

// Unwrap is for [http.ResponseController].
func (w *auditWriter) Unwrap() http.ResponseWriter { return w.ResponseWriter }
