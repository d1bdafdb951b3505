package keyfile

import (
	"bufio"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"fmt"
	"io"
	"net"
	"net/http"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/drover-lb/drover/api/agentconf"
	"github.com/drover-lb/drover/cluster/tickets"
	"github.com/drover-lb/drover/internal/testutil/certtest"
	"github.com/drover-lb/drover/internal/testutil/filetest"
	"github.com/drover-lb/drover/internal/testutil/nettest"
	"github.com/drover-lb/drover/internal/testutil/polltest"
	"github.com/drover-lb/drover/internal/testutil/tooltest"
)

// kinds are servers as Debian has them. In their configurations DIR is a folder, ADDRESS has a port, and KEYS the path of the keys.
var kinds = []struct {
	format  tickets.Format
	command []string
	config  string
	signal  string // that makes the server read its files again
}{
	{tickets.Nginx, []string{"nginx", "-p", "DIR", "-c", "DIR/conf", "-e", "stderr"}, `
daemon off; pid DIR/pid; error_log stderr; events {}
http {
  access_log off; ssl_protocols TLSv1.2 TLSv1.3; ssl_certificate DIR/cert; ssl_certificate_key DIR/cert;
  ssl_session_ticket_key KEYS; ssl_session_ticket_key KEYS.previous; ssl_session_ticket_key KEYS.next;
  server { listen ADDRESS ssl; location / { return 200 "hello"; } }
}`, "HUP"},
	{tickets.HAProxy, []string{"haproxy", "-W", "-f", "DIR/conf"}, `
global
  pidfile DIR/pid
defaults
  mode http
  timeout client 10s
  timeout server 10s
  timeout connect 10s
frontend f
  bind ADDRESS ssl crt DIR/cert tls-ticket-keys KEYS
  http-request return status 200 content-type text/plain string hello
`, "USR2"},
	{tickets.Apache, []string{"apache2", "-DFOREGROUND", "-f", "DIR/conf"}, `
ServerName site
ServerRoot DIR
PidFile DIR/pid
ErrorLog DIR/log
DefaultRuntimeDir DIR
Mutex file:DIR
LoadModule mpm_event_module /usr/lib/apache2/modules/mod_mpm_event.so
LoadModule authz_core_module /usr/lib/apache2/modules/mod_authz_core.so
LoadModule ssl_module /usr/lib/apache2/modules/mod_ssl.so
User nobody
Group nogroup
StartServers 1
Listen ADDRESS
DocumentRoot DIR
SSLEngine on
SSLCertificateFile DIR/cert
SSLSessionTicketKeyFile KEYS
`, "USR1"},
}

// site is one of two servers of the same kind.
type site struct {
	t       *testing.T
	address string
	w       *Writer
}

// visit returns the session that the server gives, and whether it resumed the one that it was shown.
func (s *site) visit(version uint16, show *tls.ClientSessionState) (got *tls.ClientSessionState, resumed bool, err error) {
	cache := &one{show}
	c, err := tls.DialWithDialer(&net.Dialer{Timeout: 10 * time.Second}, "tcp", s.address, &tls.Config{
		ServerName: "site", InsecureSkipVerify: true, MinVersion: version, MaxVersion: version, ClientSessionCache: cache})
	if err != nil {
		return nil, false, err
	}
	defer c.Close()
	_ = c.SetDeadline(time.Now().Add(10 * time.Second))
	if _, err := io.WriteString(c, "GET / HTTP/1.1\r\nHost: site\r\nConnection: close\r\n\r\n"); err != nil {
		return nil, false, err
	}
	res, err := http.ReadResponse(bufio.NewReader(c), nil)
	if err != nil {
		return nil, false, err
	}
	defer res.Body.Close()
	_, err = io.Copy(io.Discard, res.Body) // tickets of TLS 1.3 come with it
	return cache.s, c.ConnectionState().DidResume, err
}

type one struct{ s *tls.ClientSessionState }

func (o *one) Get(string) (*tls.ClientSessionState, bool) { return o.s, o.s != nil }
func (o *one) Put(_ string, s *tls.ClientSessionState)    { o.s = s }

var versions = []uint16{tls.VersionTLS12, tls.VersionTLS13}

// sessions returns one of each version.
func (s *site) sessions() (out []*tls.ClientSessionState) {
	s.t.Helper()
	for _, v := range versions {
		got, _, err := s.visit(v, nil)
		if err != nil || got == nil {
			s.t.Fatalf("no session in %s: %v", tls.VersionName(v), err)
		}
		out = append(out, got)
	}
	return out
}

// resumed counts which of these sessions the server resumes.
func (s *site) resumed(list []*tls.ClientSessionState) (n int) {
	s.t.Helper()
	for i, v := range versions {
		_, resumed, err := s.visit(v, list[i])
		if err != nil {
			s.t.Fatal(err)
		}
		if resumed {
			n++
		}
	}
	return n
}

func (s *site) resumes(list []*tls.ClientSessionState) bool { return s.resumed(list) == len(versions) }
func (s *site) refuses(list []*tls.ClientSessionState) bool { return s.resumed(list) == 0 }

// give has the server take keys. Its reload may go on for a moment.
func (s *site) give(keys tickets.Window) {
	s.t.Helper()
	if err := s.w.Write(keys); err != nil {
		s.t.Fatal(err)
	}
	if !s.w.Unread() {
		s.t.Fatal("nothing has changed")
	}
	s.reload()
}

func (s *site) reload() {
	s.t.Helper()
	if err := s.w.Reload(s.t.Context()); err != nil {
		s.t.Fatal(err)
	}
}

// Sessions from one server are resumed by another one that has the same keys, is a step ahead, or a step behind.
func TestServersShareSessions(t *testing.T) {
	for _, kind := range kinds {
		t.Run(string(kind.format), func(t *testing.T) {
			t.Parallel()
			program := tooltest.Path(t, kind.command[0])
			pair := certtest.New(t, &x509.Certificate{Subject: pkix.Name{CommonName: "site"}}, nil)
			cert, key := certtest.PEM(&pair)
			set := tickets.New(tickets.Version{}, tickets.DefaultPolicy, 0)
			port := nettest.Free(t).Port()
			var sites [2]*site
			for i := range sites {
				dir := memory(t)
				filetest.Chmod(t, dir, 0o755)
				address := fmt.Sprintf("127.0.0.%d:%d", 1+i, port) // Apache resumes sessions of the same name and port only
				fill := strings.NewReplacer("DIR", dir, "ADDRESS", address, "KEYS", dir+"/keys").Replace
				for name, b := range map[string][]byte{"cert": append(cert, key...), "conf": []byte(fill(kind.config)), "index.html": []byte("hello")} {
					filetest.Write(t, filepath.Join(dir, name), b)
				}
				s := &site{t: t, address: address}
				s.w = New(&agentconf.TicketsConfig{Format: kind.format, Path: dir + "/keys", Timeout: 10 * time.Second, Site: address,
					Reload: []string{"/bin/sh", "-c", fmt.Sprintf("kill -%s $(cat %s/pid)", kind.signal, dir)}}, dir+"/unread")
				if err := s.w.Write(set.Window()); err != nil {
					t.Fatal(err)
				}
				var args []string
				for _, a := range kind.command[1:] {
					args = append(args, fill(a))
				}
				cmd := exec.Command(program, args...)
				cmd.Stdout, cmd.Stderr = t.Output(), t.Output()
				cmd.WaitDelay = 5 * time.Second
				cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true, Pdeathsig: syscall.SIGKILL}
				if err := cmd.Start(); err != nil {
					t.Fatal(err)
				}
				t.Cleanup(func() {
					_ = syscall.Kill(-cmd.Process.Pid, syscall.SIGKILL)
					_ = cmd.Wait()
				})
				sites[i] = s
				polltest.Until(t, "the server serves", func() bool { _, _, err := s.visit(tls.VersionTLS13, nil); return err == nil })
			}
			a, b := sites[0], sites[1]
			first := a.sessions()
			if !b.resumes(first) || !a.resumes(b.sessions()) {
				t.Fatal("the same keys, and sessions are not resumed")
			}

			one := kind.format == tickets.Apache // which has one key, so a change ends all sessions
			old := a.sessions()
			set.Rotate(0)
			a.give(set.Window())
			var ahead []*tls.ClientSessionState
			if one {
				polltest.Until(t, "the new key is in force", func() bool { return a.refuses(old) })
			} else {
				for range 10 { // the reload takes a moment, in which either is right
					if ahead = a.sessions(); !b.resumes(ahead) || !a.resumes(b.sessions()) || !a.resumes(old) {
						t.Fatal("a server that is a step ahead: sessions are not resumed")
					}
					time.Sleep(50 * time.Millisecond)
				}
			}
			b.give(set.Window())
			polltest.Until(t, "the other one has the new keys, too", func() bool { return b.resumes(a.sessions()) })
			polltest.Until(t, "the agent observes the new keys", func() bool {
				o, err := b.w.Verify(t.Context())
				return err == nil && o == tickets.Observation{}
			})
			if !one && (!b.resumes(old) || !b.resumes(ahead)) {
				t.Error("sessions from before are not resumed")
			}

			set.Revoke(0)
			old = a.sessions()
			a.give(set.Window())
			b.give(set.Window())
			polls := 0
			polltest.Until(t, "revoked keys are gone", func() bool {
				if polls++; polls%100 == 0 { // HAProxy ignores a reload while its previous one is not complete
					a.reload()
					b.reload()
				}
				return a.refuses(old) && b.refuses(old)
			})
			polltest.Until(t, "the new ones are in force", func() bool { return b.resumes(a.sessions()) && a.resumes(b.sessions()) })
		})
	}
}
