package comparison

import (
	"net/http"
	"path/filepath"
	"testing"

	"github.com/drover-lb/drover/cli/importer/haproxy"
	"github.com/drover-lb/drover/cli/importer/nginx"
	"github.com/drover-lb/drover/internal/testutil/filetest"
	"github.com/drover-lb/drover/internal/testutil/tooltest"
)

// The generated requests show that no larger header passes. This test shows that the limits are not lower than documented.
func TestHeaderLimits(t *testing.T) {
	if testing.Short() {
		t.Skip("compares with another program")
	}
	if !isolated {
		t.Skip("needs a network namespace")
	}
	startServers(t)
	dir := t.TempDir()
	for _, c := range []struct {
		proxy   oldProxy
		text    string
		headers [][3]int // number of fields in addition to Host, their size, and 1 if the request passes
	}{
		{oldProxy{name: "nginx", args: nginxArgs, read: nginx.Read},
			"events {} http { " + nginxFiles(dir) + "server { listen 8080; location / { proxy_pass http://127.0.0.1:9001; } } }",
			[][3]int{{1, 8192, 1}, {1, 8193, 0}, {4, 8000, 1}, {4, 4097, 1}, {5, 4097, 0}, {200, 20, 1}}},
		{oldProxy{name: "haproxy", args: haproxyArgs, read: haproxy.Read},
			"global\n maxconn 100\nlisten a\n mode http\n bind :8080\n server s 127.0.0.1:9001\n",
			[][3]int{{1, 14800, 1}, {1, 15400, 0}, {99, 149, 1}, {99, 20, 1}, {100, 20, 0}}},
	} {
		t.Run(c.proxy.name, func(t *testing.T) {
			tooltest.Path(t, c.proxy.name)
			file := filepath.Join(dir, c.proxy.name+".conf")
			filetest.Write(t, file, c.text)
			var requests []request
			for _, h := range c.headers {
				r := request{client: "127.0.0.9", method: http.MethodGet, target: "/", host: "a.test"}
				for i := range h[0] {
					r.fields = append(r.fields, padding(i, h[1]))
				}
				requests = append(requests, r)
			}
			before, log := runOld(t, c.proxy, file, requests)
			s, err := c.proxy.read(file)
			if before == nil || err != nil {
				t.Fatal(log, err)
			}
			text, after, err := runNew(t, s, requests)
			if err != nil {
				t.Fatal(err)
			}
			for i, h := range c.headers {
				if refused := h[2] == 0; before[i].refused() != refused || after[i].refused() != refused {
					t.Errorf("%v: got %d before and %d after the import\n%s", h, before[i].status, after[i].status, text)
				}
			}
		})
	}
}
