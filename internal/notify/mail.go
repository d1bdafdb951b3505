package notify

import (
	"bytes"
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"log/slog"
	"mime"
	"mime/quotedprintable"
	"net"
	"net/smtp"
	"net/textproto"
	"os"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/drover-lb/drover/internal/conf/notifyconf"
	"github.com/drover-lb/drover/internal/phrase"
)

const (
	maxMailEvents = 100 // of one mail
	maxSubject    = 200 // bytes
	// maxConversation limits the bytes that a server can send, including TLS.
	maxConversation = 256 << 10
)

// mail sends all queued events in one mail.
type mail struct {
	set      *notifyconf.Mail
	log      *slog.Logger
	response string
}

func (*mail) most() int { return maxMailEvents }

func (m *mail) reply() string { return m.response }

// send returns nil if the server has taken responsibility for the mail (RFC 5321, section 4.2.5) for at least one recipient.
func (m *mail) send(ctx context.Context, list []*Event) error {
	if m.set.TLS != notifyconf.Opportunistic || m.set.CA != "" || m.set.AuthFile != "" {
		return m.attempt(ctx, list, m.set.TLS)
	}
	err := m.attempt(ctx, list, notifyconf.Opportunistic)
	if errors.Is(err, errStartTLS) && ctx.Err() == nil {
		m.log.Warn("sending a mail without encryption", "server", m.set.Host, "error", err)
		return m.attempt(ctx, list, notifyconf.Off)
	}
	return err
}

var errStartTLS = errors.New("STARTTLS failed")

// attempt sends the mail on a new connection.
func (m *mail) attempt(ctx context.Context, list []*Event, mode notifyconf.TLS) error {
	conf, auth, err := m.credentials()
	if err != nil {
		return err
	}
	where := net.JoinHostPort(m.set.Host, strconv.Itoa(int(m.set.Port)))
	conn, err := dial(ctx, "tcp", where)
	if err != nil {
		return err
	}
	// Package smtp does not support contexts, so the end of ctx closes the connection.
	raw := conn
	defer context.AfterFunc(ctx, func() { raw.Close() })()
	defer raw.Close()
	conn = &limitedConn{Conn: raw, left: maxConversation}
	if mode == notifyconf.Implicit {
		conn = tls.Client(conn, conf)
	}
	c, err := smtp.NewClient(conn, m.set.Host)
	if err != nil {
		return deliveryError(err)
	}
	if err := c.Hello(m.greeting(ctx)); err != nil {
		return deliveryError(err)
	}
	if end, ok := ctx.Deadline(); ok && mode == notifyconf.Opportunistic { // a handshake that hangs must leave time for plain text
		_ = raw.SetDeadline(end.Add(-time.Until(end) / 2))
	}
	if err := startTLS(c, conf, mode); err != nil {
		return err
	}
	_ = raw.SetDeadline(time.Time{}) // fails only if the connection is closed
	if auth != nil {
		if err := c.Auth(auth); err != nil {
			return fmt.Errorf("authentication: %w", replyError(err)) // not permanent: the file can be corrected
		}
	}
	if err := m.deliver(c, raw, message(m.set, list)); err != nil {
		return deliveryError(err)
	}
	_ = c.Quit() // the server has accepted the mail
	return nil
}

// limitedConn limits the number of bytes read from a connection, because package smtp accepts lines of any length.
type limitedConn struct {
	net.Conn
	left int
}

// Read implements [net.Conn].
func (b *limitedConn) Read(p []byte) (int, error) {
	if b.left == 0 {
		return 0, fmt.Errorf("the server sends more than %d bytes", maxConversation)
	}
	n, err := b.Conn.Read(p[:min(len(p), b.left)])
	b.left -= n
	return n, err
}

// credentials reads the certificate and password files.
func (m *mail) credentials() (*tls.Config, smtp.Auth, error) {
	// With opportunistic TLS, an attacker can suppress STARTTLS anyway, so checking the certificate would protect nothing.
	conf := &tls.Config{ServerName: m.set.Host, MinVersion: tls.VersionTLS12, InsecureSkipVerify: m.set.TLS == notifyconf.Opportunistic}
	if m.set.CA != "" {
		pool, _, err := readCA(m.set.CA)
		if err != nil {
			return nil, nil, err
		}
		conf.RootCAs, conf.InsecureSkipVerify = pool, false
	}
	if m.set.AuthFile == "" {
		return conf, nil, nil
	}
	line, err := readSecret(m.set.AuthFile)
	if err != nil {
		return nil, nil, err
	}
	user, password, err := splitAuth(m.set.AuthFile, line)
	return conf, &login{user: user, password: password}, err
}

// lookupTimeout limits the search for the name of this host, because name servers may be part of the outage.
const lookupTimeout = time.Second

// greeting returns the name for EHLO: by default the canonical one of this host, because many relays require a domain.
func (m *mail) greeting(ctx context.Context) string {
	if m.set.Helo != "" {
		return m.set.Helo
	}
	host, _ := os.Hostname()
	if isQualified(host) {
		return host
	}
	limit := lookupTimeout
	if end, ok := ctx.Deadline(); ok {
		limit = min(limit, time.Until(end)/4)
	}
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	if name, err := net.DefaultResolver.LookupCNAME(ctx, host); err == nil && isQualified(name) {
		return strings.TrimSuffix(name, ".")
	}
	return cmp.Or(host, "localhost")
}

func isQualified(name string) bool { return strings.Contains(strings.TrimSuffix(name, "."), ".") }

// startTLS encrypts the connection if the mode asks for STARTTLS.
func startTLS(c *smtp.Client, conf *tls.Config, mode notifyconf.TLS) error {
	switch offered, _ := c.Extension("STARTTLS"); {
	case mode != notifyconf.Opportunistic && mode != notifyconf.Required:
	case offered:
		if err := c.StartTLS(conf); err != nil {
			return fmt.Errorf("%w: %w", errStartTLS, deliveryError(err))
		}
	case mode == notifyconf.Required:
		return errors.New("the server offers no STARTTLS")
	}
	return nil
}

// deliver sends the mail. It is delivered even if the server permanently rejects some recipients.
func (m *mail) deliver(c *smtp.Client, conn net.Conn, text []byte) error {
	if err := c.Mail(m.set.From); err != nil {
		return err
	}
	var errs []error
	for _, to := range m.set.To {
		if err := c.Rcpt(to); err != nil {
			if !permanent(err) {
				return err
			}
			m.log.Warn("the mail server rejected a recipient", "recipient", to, "error", replyError(err))
			errs = append(errs, err)
		}
	}
	if len(errs) == len(m.set.To) {
		return errs[0]
	}
	w, err := c.Data()
	if err != nil {
		return err
	}
	var attempt pending
	attempt.begin(conn)
	if _, err := w.Write(text); err != nil {
		return err
	}
	m.response = fmt.Sprintf("for %d of %d recipients", len(m.set.To)-len(errs), len(m.set.To))
	err = w.Close()
	if _, replied := errors.AsType[*textproto.Error](err); err != nil && !replied {
		return &unconfirmedError{err} // RFC 1047
	}
	attempt.answered()
	return err
}

// permanent reports whether a retry is pointless (RFC 5321, section 4.2.1). Errors that reject this host (421, 454, 530, 535 and similar)
// do not concern the mail.
func permanent(err error) bool {
	var e *textproto.Error
	return errors.As(err, &e) && e.Code/100 == 5 && !slices.Contains([]int{530, 534, 535, 538}, e.Code)
}

// deliveryError converts an SMTP error for the queue.
func deliveryError(err error) error {
	var e *textproto.Error
	switch {
	case permanent(err):
		return &rejectedError{replyError(err)}
	case errors.As(err, &e):
		return replyError(err)
	}
	return err
}

// replyError marks an error as the reply of the server.
func replyError(err error) error {
	var e *textproto.Error
	if errors.As(err, &e) {
		return fmt.Errorf("the server responded %d %s", e.Code, phrase.Line(e.Msg, maxShown))
	}
	return err
}

// message returns a mail with events (RFC 5322).
func message(set *notifyconf.Mail, list []*Event) []byte {
	first := list[0]
	var b bytes.Buffer
	header := func(name, value string) { fmt.Fprintf(&b, "%s: %s\r\n", name, value) }
	header("Date", time.Now().Format(time.RFC1123Z))
	header("From", "<"+set.From+">")
	header("To", "<"+strings.Join(set.To, ">,\r\n <")+">")
	_, domain, _ := strings.Cut(set.From, "@")
	header("Message-ID", fmt.Sprintf("<%s.%d@%s>", escapeID(first.ID), len(list), domain))
	// Fold at 76 characters (RFC 2047, section 2).
	header("Subject", strings.ReplaceAll(mime.QEncoding.Encode("utf-8", subject(list)), "?= =?", "?=\r\n =?"))
	header("Auto-Submitted", "auto-generated") // RFC 3834: suppresses automatic replies
	header("MIME-Version", "1.0")
	header("Content-Type", "text/plain; charset=utf-8")
	header("Content-Transfer-Encoding", "quoted-printable")
	b.WriteString("\r\n")
	w := quotedprintable.NewWriter(&b)
	for i, e := range list {
		if i > 0 {
			fmt.Fprint(w, "\n")
		}
		fmt.Fprintf(w, "%s\n\n", e.Text)
		for _, f := range e.fields() {
			if f.name != "text" {
				fmt.Fprintf(w, "%-9s %s\n", f.name+":", phrase.Line(f.value, MaxText))
			}
		}
	}
	_ = w.Close() // writing to a bytes.Buffer cannot fail
	return b.Bytes()
}

func subject(list []*Event) string {
	first := list[0]
	who := first.origin()
	if len(list) > 1 {
		return phrase.Line(fmt.Sprintf("[%s] %d events: %s", who, len(list), first.Text), maxSubject)
	}
	return phrase.Line(fmt.Sprintf("[%s] %s: %s", who, LevelWord(first.Level), first.Text), maxSubject)
}

// escapeID replaces the characters that a Message-ID cannot have (RFC 5322, section 3.6.4). That field cannot be folded, so only the end
// of a long ID is kept, which has the counter.
func escapeID(s string) string {
	const maxID = 512
	return strings.Map(func(r rune) rune {
		if r >= 'a' && r <= 'z' || r >= 'A' && r <= 'Z' || r >= '0' && r <= '9' || r == '-' {
			return r
		}
		return '-'
	}, s[max(0, len(s)-maxID):])
}

// login authenticates with PLAIN (RFC 4616), or with LOGIN if the server supports only that. It requires TLS.
type login struct {
	user, password string
	prompts        int // number of prompts with LOGIN
	plain          bool
}

// Start implements [smtp.Auth].
func (l *login) Start(s *smtp.ServerInfo) (mechanism string, first []byte, err error) {
	l.prompts, l.plain = 0, false
	if !s.TLS {
		return "", nil, errors.New("the connection is not encrypted")
	}
	switch {
	case slices.Contains(s.Auth, "PLAIN"):
		l.plain = true
		return "PLAIN", []byte("\x00" + l.user + "\x00" + l.password), nil
	case slices.Contains(s.Auth, "LOGIN"):
		return "LOGIN", nil, nil
	}
	return "", nil, fmt.Errorf("the server supports neither PLAIN nor LOGIN, only %q", phrase.Line(strings.Join(s.Auth, " "), maxShown))
}

// Next implements [smtp.Auth]: LOGIN prompts for the user and then the password, with texts that differ between servers.
func (l *login) Next(_ []byte, more bool) ([]byte, error) {
	if !more {
		return nil, nil
	}
	l.prompts++
	switch {
	case l.plain || l.prompts > 2:
		return nil, errors.New("the server asks for more than user and password")
	case l.prompts == 1:
		return []byte(l.user), nil
	}
	return []byte(l.password), nil
}
