package server

import (
	"fmt"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/drover-lb/drover/api"
	"github.com/drover-lb/drover/internal/testutil/nettest"
)

func TestAccountIsReplacedThroughTheAPI(t *testing.T) {
	const name = "www.site.example"
	var updates atomic.Int32
	plain, secure, dir, at := newVIP(t), newVIP(t), t.TempDir(), nettest.Free(t)
	server, root := acmeServer(t, plain, secure, func(r *http.Request) {
		if strings.HasPrefix(r.URL.Path, "/my-account/") {
			updates.Add(1)
		}
	})
	secure.set(at.String())
	start(t, fmt.Sprintf(`
distributor: {threads: 1, socket: %[1]s/s, acme_storage: %[1]s/acme.json}
listeners: [{address: 127.0.0.1, port: %d, protocol: https, acme: {challenge: tls-alpn-01, %s}}]
routes: [{host: %s, answer: 200}]`, dir, at.Port(), server, name))
	eventually(t, "the name has a certificate", func() bool { return serialOf(at.String(), name, root) != "" })
	first := serialOf(at.String(), name, root)
	d, err := api.NewClient(dir + "/s")
	if err != nil {
		t.Fatal(err)
	}
	out, err := api.ReplaceAccounts.Call(t.Context(), d, struct{}{})
	if err != nil || len(out.Directories) != 1 || updates.Load() == 0 { // pebble rejects some nonces, so there can be several
		t.Fatalf("%+v after %d updates of accounts: %v", out, updates.Load(), err)
	}
	if _, err := api.RetryCertificates.Call(t.Context(), d, api.RetryOrders{Name: name, Force: true}); err != nil {
		t.Fatal(err)
	}
	eventually(t, "the new account has a certificate", func() bool {
		serial := serialOf(at.String(), name, root)
		return serial != "" && serial != first
	})
}
