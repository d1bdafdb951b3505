package access

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"io/fs"
	"slices"
	"strings"
	"sync"
	"time"

	"golang.org/x/sys/unix"

	"github.com/drover-lb/drover/internal/certfile"
	"github.com/drover-lb/drover/internal/textfile"
)

const (
	// ReloadInterval is the maximum age of loaded files.
	ReloadInterval = time.Second
	// writerGrace is how long a file is not read while a process has it open for writing, because its content may be incomplete. It is
	// limited, because a process that never closes the file would prevent revocations.
	writerGrace = 2 * time.Second
)

// Files are the paths of the files of a TLS listener. ClientCA is "" if it accepts no client certificates.
type Files struct{ Cert, Key, Users, ClientCA string }

// Credentials follows the files of a TLS listener. An invalid certificate or client_ca leaves the previous one in effect. While the users
// file cannot be read, no user has access.
type Credentials struct {
	files Files

	mu                       sync.Mutex // guards the following fields
	checked                  time.Time
	current                  *Loaded
	pair, authorities, users change
}

// NewCredentials returns the credentials in files, which are read on first use.
func NewCredentials(files Files) *Credentials {
	return &Credentials{files: files, current: &Loaded{Files: files}}
}

// Loaded is the content of the files at one time. It must not be modified.
type Loaded struct {
	Files
	// TLS is nil until there has been a valid certificate.
	TLS *tls.Config

	pair        *tls.Certificate
	authorities []*x509.Certificate
	usersText   string
	accounts    []Account
	invalid     []*LineError

	errPair, errAuthorities, errUsers error // of the last attempt
}

// Current returns the content of the files, which is at most [ReloadInterval] old.
func (c *Credentials) Current() *Loaded {
	c.mu.Lock()
	defer c.mu.Unlock()
	now := time.Now()
	if now.Sub(c.checked) < ReloadInterval {
		return c.current
	}
	c.checked = now
	next := *c.current
	pair := c.pair.due(now, next.errPair != nil, c.files.Cert, c.files.Key)
	if pair {
		next.readPair()
	}
	authorities := c.files.ClientCA != "" && c.authorities.due(now, next.errAuthorities != nil, c.files.ClientCA)
	if authorities {
		next.readAuthorities()
	}
	if pair || authorities {
		next.TLS = next.config()
	}
	if c.users.due(now, true, c.files.Users) { // a revocation must not depend on the resolution of file times
		next.readUsers()
	}
	c.current = &next
	return c.current
}

// change detects when files must be read again.
type change struct {
	stamps  []stamp   // of the versions that were read last; nil before the first time
	writing time.Time // since when a file has been open for writing; zero if none is
}

// stamp identifies a version of a file. It is zero if the file is missing.
type stamp struct {
	inode   uint64
	size    int64
	changed unix.Timespec
}

// due reports whether the files must be read now. With always, that does not depend on whether they have changed.
func (c *change) due(now time.Time, always bool, paths ...string) bool {
	stamps := make([]stamp, len(paths))
	for i, path := range paths {
		var st unix.Stat_t
		if unix.Stat(path, &st) == nil {
			stamps[i] = stamp{st.Ino, st.Size, st.Ctim}
		}
	}
	switch {
	case !slices.ContainsFunc(paths, textfile.BeingWritten):
		c.writing = time.Time{}
	case c.writing.IsZero():
		c.writing = now
	}
	// After a pause, the writer may have been there for any length of time, so only a recent change is worth waiting for.
	recent := slices.ContainsFunc(stamps, func(s stamp) bool { return now.Sub(time.Unix(s.changed.Unix())) < writerGrace })
	if c.stamps != nil && recent && now.Sub(c.writing) < writerGrace || !always && slices.Equal(stamps, c.stamps) {
		return false
	}
	c.stamps = stamps
	return true
}

// usable reports whether the result of reading a certificate file replaces the previous one. A damaged file is better than none.
func usable(err error, first bool) bool {
	return err == nil || first && certfile.IgnoreDamage(err) == nil
}

func (l *Loaded) readPair() {
	l.errPair = textfile.CheckSecret(l.Key)
	if l.errPair != nil {
		return
	}
	pair, err := certfile.KeyPair(l.Cert, l.Key)
	if usable(err, l.pair == nil) {
		l.pair = &pair
	}
	l.errPair = err
}

func (l *Loaded) readAuthorities() {
	list, err := certfile.Authorities(l.ClientCA, false)
	if usable(err, l.authorities == nil) {
		l.authorities = list
	}
	l.errAuthorities = err
}

func (l *Loaded) config() *tls.Config {
	if l.pair == nil {
		return nil
	}
	c := &tls.Config{MinVersion: tls.VersionTLS12, Certificates: []tls.Certificate{*l.pair}, NextProtos: []string{"http/1.1"}}
	if l.authorities != nil {
		c.ClientCAs, c.ClientAuth = certfile.Pool(l.authorities), tls.VerifyClientCertIfGiven
	}
	return c
}

func (l *Loaded) readUsers() {
	b, err := textfile.ReadSecret(l.Users, textfile.MaxFile)
	// ParseUsers rejects only the lines that are not UTF-8. A file with a zero byte keeps its mark, which must not cost its first user.
	text := strings.TrimPrefix(string(textfile.DecodeAny(b)), "\ufeff")
	// The beginning of a line can grant more than the whole line, which may have a token or an expiry.
	end := strings.LastIndexByte(text, '\n') + 1
	if last := text[end:]; !slices.Contains(strings.Split(l.usersText, "\n"), last) && l.usersText != "" && textfile.BeingWritten(l.Users) {
		text = text[:end]
	}
	l.errUsers = err
	if text != l.usersText {
		l.usersText = text
		l.accounts, l.invalid = ParseUsers(l.Users, text, l.ClientCA != "")
	}
}

// Check reads the files as a listener would. missing reports files that do not exist, and err everything else that does not work.
func Check(files Files) (warnings []string, missing, err error) {
	l := NewCredentials(files).Current()
	for _, e := range []error{l.errPair, l.errAuthorities, l.errUsers} {
		damage, damaged := errors.AsType[*certfile.DamageError](e)
		switch {
		case errors.Is(e, fs.ErrNotExist):
			missing = errors.Join(missing, e)
		case damaged && !damage.NoIssuer:
			warnings = append(warnings, e.Error())
		default:
			err = errors.Join(err, e)
		}
	}
	for _, e := range l.invalid[:min(len(l.invalid), maxReportedLines)] {
		err = errors.Join(err, errors.New(e.Detail()))
	}
	for _, p := range l.warnings(time.Now()) {
		warnings = append(warnings, p.Text)
	}
	return warnings, missing, err
}
