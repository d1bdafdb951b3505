package server

import (
	"crypto/x509"
	"fmt"
	"io"
	"net"
	"testing"

	"github.com/drover-lb/drover/api/conformancetest"
	"github.com/drover-lb/drover/internal/testutil/certtest"
	"github.com/drover-lb/drover/internal/testutil/filetest"
	"github.com/drover-lb/drover/internal/testutil/nettest"
)

//test:heavy
func TestConformance(t *testing.T) {
	if testing.Short() {
		t.Skip("takes long")
	}
	t.Parallel()
	conformancetest.Run(t, map[string]func(*testing.T) *conformancetest.Daemon{"distributor": startConforming})
}

func startConforming(t *testing.T) *conformancetest.Daemon {
	dir, at, listener := t.TempDir(), nettest.Free(t), nettest.Free(t)
	cert := certtest.New(t, &x509.Certificate{IPAddresses: []net.IP{at.Addr().AsSlice()}}, nil)
	certtest.Write(t, &cert, dir+"/cert", dir+"/key")
	filetest.Write(t, dir+"/users", conformancetest.Users)
	filetest.Chmod(t, dir+"/users", 0o600)
	web1 := nettest.Serve(t, "tcp", "127.0.0.1:0", func(c net.Conn) { _, _ = io.Copy(c, c) })
	start(t, fmt.Sprintf(`
distributor: {threads: 1, socket: %[1]s/s, acme_storage: %[1]s/acme.json}
http: {listen: "%s", tls: {listen: "%s", cert: %[1]s/cert, key: %[1]s/key, users_file: %[1]s/users}}
listeners: [{address: 127.0.0.1, port: %[4]d, protocol: tcp}]
pools:
  - {name: web, min_servers: 1, real_servers: [{name: web1, address: "%s"}, {name: both, address: "127.0.0.3:1"}]}
  - {name: db, real_servers: [{name: db1, address: "127.0.0.4:2"}, {name: both, address: "127.0.0.3:2"}]}
routes: [{client: 192.0.2.0/24, pool: db}, {pool: web}]`, dir, nettest.Free(t), at, listener.Port(), web1.Addr()))
	d := &conformancetest.Daemon{Socket: dir + "/s", URL: "https://" + at.String(), CAFile: dir + "/cert"}
	d.Connect = func() func() {
		c := nettest.Dial(t, listener.String())
		_, _ = c.Write([]byte{1})
		if _, err := c.Read(make([]byte, 1)); err != nil {
			t.Error(err)
		}
		return func() { _ = c.Close() }
	}
	return d
}
