package web

import (
	"context"
	"crypto/sha256"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"net"
	"net/http"
	"os"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/drover-lb/drover/internal/access"
	"github.com/drover-lb/drover/internal/plaintext"
	"github.com/drover-lb/drover/web/settings"
)

// reloadInterval is the maximum age of loaded files, so that replaced certificates and removed users take effect without a restart.
const reloadInterval = time.Second

// person is the user of a request.
type person struct {
	name     string // "": not authenticated
	operator bool
	// still reports whether the credentials of the request still grant these permissions. It is called during long responses; nil without
	// users.
	still func() bool
}

type personKey struct{}

func personOf(r *http.Request) person {
	p, _ := r.Context().Value(personKey{}).(person)
	return p
}

// keys manages the TLS files, and reloads them when they change.
type keys struct {
	files settings.TLS
	log   *slog.Logger

	mu     sync.Mutex // guards the following fields
	looked time.Time
	stamps string // modification times and sizes of the loaded files
	tls    *tls.Config
	users  []access.Account
	err    error
}

// read returns the current configuration. If files are invalid, the previous one remains active, except for users: if their file is invalid,
// no user has access.
func (k *keys) read() (*tls.Config, []access.Account, error) {
	k.mu.Lock()
	defer k.mu.Unlock()
	if now := time.Now(); now.Sub(k.looked) < reloadInterval {
		return k.tls, k.users, k.err
	} else {
		k.looked = now
	}
	stamps := ""
	paths := []string{k.files.Cert, k.files.Key, k.files.Users, k.files.ClientCA}
	for _, path := range paths {
		if st, err := os.Stat(path); err == nil {
			stamps += fmt.Sprint(st.ModTime().UnixNano(), st.Size(), st.Mode(), ";")
		}
	}
	if stamps == k.stamps && k.err == nil || k.stamps != "" && slices.ContainsFunc(paths, plaintext.BeingWritten) {
		return k.tls, k.users, k.err
	}
	before := k.err
	k.stamps = stamps
	var errTLS, errUsers error
	if c, err := readTLS(&k.files); err == nil {
		k.tls = c
	} else {
		errTLS = err
	}
	k.users, errUsers = readUsers(k.files.Users)
	k.err = errors.Join(errTLS, errUsers)
	if k.err != nil && (before == nil || before.Error() != k.err.Error()) {
		k.log.Error("failed to load the TLS files", "error", k.err)
	}
	return k.tls, k.users, k.err
}

// config returns the TLS configuration for a new connection.
func (k *keys) config(*tls.ClientHelloInfo) (*tls.Config, error) {
	c, _, err := k.read()
	if c == nil {
		return nil, err
	}
	return c, nil
}

func readTLS(f *settings.TLS) (*tls.Config, error) {
	cert, err := readFile(f.Cert, false)
	if err != nil {
		return nil, err
	}
	key, err := readFile(f.Key, true)
	if err != nil {
		return nil, err
	}
	pair, err := tls.X509KeyPair(cert, key)
	if err != nil {
		return nil, fmt.Errorf("%s and %s: %w", f.Cert, f.Key, err)
	}
	c := &tls.Config{MinVersion: tls.VersionTLS12, Certificates: []tls.Certificate{pair}, NextProtos: []string{"http/1.1"}}
	if f.ClientCA != "" {
		b, err := readFile(f.ClientCA, false)
		if err != nil {
			return nil, err
		}
		c.ClientCAs, c.ClientAuth = x509.NewCertPool(), tls.VerifyClientCertIfGiven
		if !c.ClientCAs.AppendCertsFromPEM(b) {
			return nil, fmt.Errorf("%s: has no PEM certificate", f.ClientCA)
		}
	}
	return c, nil
}

// readUsers reads the users file.
func readUsers(path string) ([]access.Account, error) {
	b, err := readFile(path, true)
	if err != nil {
		return nil, err
	}
	if _, err := plaintext.Decode(b); err != nil {
		return nil, fmt.Errorf("%s: %w", path, err)
	}
	return access.ParseUsers(path, string(b))
}

// readFile reads a text file. Any bytes are allowed between certificates.
func readFile(path string, secret bool) ([]byte, error) {
	read := plaintext.ReadFile
	if secret {
		read = plaintext.ReadSecret
	}
	b, err := read(path, plaintext.MaxFile)
	b, _ = plaintext.Decode(b)
	return b, err
}

// CheckFiles loads the files of o like a running site. missing reports files that do not exist, err all other problems.
func CheckFiles(o *settings.Options) (missing, err error) {
	if o.TLS == nil {
		return nil, nil
	}
	_, errTLS := readTLS(o.TLS)
	_, errUsers := readUsers(o.TLS.Users)
	for _, e := range []error{errTLS, errUsers} {
		if errors.Is(e, fs.ErrNotExist) {
			missing = errors.Join(missing, e)
		} else {
			err = errors.Join(err, e)
		}
	}
	return missing, err
}

// identify admits the users of the page, and rejects all other requests.
func (k *keys) identify(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		u := k.authenticate(r)
		if u == nil {
			w.Header().Set("WWW-Authenticate", `Basic realm="Drover: a name and its token", charset="UTF-8"`)
			http.Error(w, "a client certificate or a token is required", http.StatusUnauthorized)
			return
		}
		p := person{name: u.Name, operator: u.Role == access.Operator || u.Role == access.Admin, still: func() bool { return k.still(r, u) }}
		if !p.operator && u.Role != access.Viewer {
			text := fmt.Sprintf("%s has the role %s, which has no access to the page and the metrics", u.Name, u.Grant())
			http.Error(w, text, http.StatusForbidden)
			return
		}
		next.ServeHTTP(w, r.WithContext(context.WithValue(r.Context(), personKey{}, p)))
	})
}

// still reports whether the credentials of r still belong to u, with the same role.
func (k *keys) still(r *http.Request, u *access.User) bool {
	now := k.authenticate(r)
	return now != nil && now.Name == u.Name && now.Grant() == u.Grant()
}

// authenticate returns the user of a request, by its client certificate or else its token; nil if there is none.
func (k *keys) authenticate(r *http.Request) *access.User {
	_, users, _ := k.read()
	i := -1
	if r.TLS != nil && len(r.TLS.VerifiedChains) > 0 {
		name := r.TLS.PeerCertificates[0].Subject.CommonName
		i = slices.IndexFunc(users, func(a access.Account) bool { return a.Name == name })
	}
	if i < 0 {
		name, token, named := r.BasicAuth()
		if !named {
			token, _ = bearerToken(r)
		}
		sum := sha256.Sum256([]byte(token))
		i = slices.IndexFunc(users, func(a access.Account) bool { return a.HasToken(sum) && (!named || name == a.Name) })
	}
	if i < 0 {
		return nil
	}
	u := users[i].User
	u.From, _, _ = net.SplitHostPort(r.RemoteAddr)
	return &u
}

// bearerToken returns the token in the Authorization header, or the whole value if it does not have the scheme Bearer.
func bearerToken(r *http.Request) (token string, bearer bool) {
	value := r.Header.Get("Authorization")
	if scheme, token, ok := strings.Cut(value, " "); ok && strings.EqualFold(scheme, "Bearer") {
		return strings.TrimSpace(token), true
	}
	return value, false
}

// certifies reports whether the server's certificate is valid for a host name.
func (k *keys) certifies(name string) bool {
	c, _, _ := k.read()
	return c != nil && c.Certificates[0].Leaf != nil && c.Certificates[0].Leaf.VerifyHostname(name) == nil
}
