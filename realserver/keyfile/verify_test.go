package keyfile

import (
	"crypto/tls"
	"io"
	"log"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/drover-lb/drover/api/agentconf"
	"github.com/drover-lb/drover/cluster/tickets"
	"github.com/drover-lb/drover/internal/testutil/filetest"
)

func TestVerifyNamesTheCause(t *testing.T) {
	for want, config := range map[string]*tls.Config{
		"remove no-tls-tickets":       {SessionTicketsDisabled: true, MaxVersion: tls.VersionTLS12},
		"tickets with other keys":     {},
		"cannot complete a handshake": {ClientAuth: tls.RequireAnyClientCert},
	} {
		t.Run(want, func(t *testing.T) {
			t.Parallel()
			s := httptest.NewUnstartedServer(http.NotFoundHandler())
			s.Config.ErrorLog, s.TLS = log.New(io.Discard, "", 0), config
			s.StartTLS()
			defer s.Close()
			dir := memory(t)
			w := New(&agentconf.TicketsConfig{Format: tickets.HAProxy, Path: dir + "/keys", Site: s.Listener.Addr().String(), Timeout: time.Minute,
				Reload: []string{"/bin/sh", "-c", "echo >>" + dir + "/reloads"}}, dir+"/unread")
			if err := w.WriteTemporary(); err != nil || !w.Withheld() {
				t.Fatalf("withheld: %v, error: %v", w.Withheld(), err)
			}
			o, err := w.Verify(t.Context())
			if config.ClientAuth != tls.NoClientCert {
				if err != nil || !strings.Contains(o.Unverified, want) {
					t.Errorf("got %+v, %v", o, err)
				}
				return
			}
			if !o.Pending || err != nil {
				t.Fatalf("at first: got %+v, %v", o, err)
			}
			w.reloaded = time.Time{}
			if _, err := w.Verify(t.Context()); err == nil || !strings.Contains(err.Error(), want) {
				t.Errorf("got %v", err)
			}
			if reloads := len(filetest.Read(t, dir+"/reloads")); reloads != 1 {
				t.Errorf("got %d reloads, want 1", reloads)
			}
		})
	}
}
