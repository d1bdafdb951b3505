package nginx

import (
	"fmt"
	"strings"
	"testing"

	"github.com/drover-lb/drover/cli/importer/importtest"
	"github.com/drover-lb/drover/cli/importer/proxymodel"
	"github.com/drover-lb/drover/internal/conf/distconf"
)

func TestDirectivesThatResembleHarmlessOnes(t *testing.T) {
	for directive, want := range map[string]string{
		"proxy_cache_purge PURGE from 127.0.0.1;":     "501",
		"ssl_session_fetch_by_lua_file /a.lua;":       "501",
		"proxy_cache_valid 1m; proxy_send_lowat 100;": "app /",
	} {
		r := importtest.Import(t, Read, upstreams+"server { listen 80 ssl;"+tls+directive+app+"}")
		if got := r.Outcome(request{Target: "/"}); got != want {
			t.Errorf("%s: got %s, want %s\n%s", directive, got, want, r.Text)
		}
	}
}

func TestHeaderLimit(t *testing.T) {
	for directives, want := range map[string]proxymodel.HeaderLimit{
		"":                                    {Size: "8k", Buffers: 4},
		"large_client_header_buffers 4 128k;": {},
		"client_header_buffer_size 128k;":     {},
		"client_header_buffer_size 48k;":      {Size: "48k"},
		"large_client_header_buffers 4 512;":  {Size: "512", Buffers: 5},
		"large_client_header_buffers 2 1k;":   {Size: "1k", Buffers: 3},
		"large_client_header_buffers 8 16k; server { server_name b.test; large_client_header_buffers 2 32k; }": {Size: "16k", Buffers: 2},
	} {
		r := importtest.Import(t, Read, upstreams+directives+"server {"+app+"}")
		if got := r.Site.Listeners[0].HeaderLimit; got != want {
			t.Errorf("%s: got %+v, want %+v", directives, got, want)
		}
	}
}

func TestCaveatsOfChangedPaths(t *testing.T) {
	r := importtest.Import(t, Read, upstreams+"server { location /a/ { proxy_pass http://app/; } }")
	if text := fmt.Sprint(r.Site.Caveats()); !strings.Contains(text, "X-Forwarded-Prefix") || !strings.Contains(text, "percent-encoding") {
		t.Error(text)
	}
}

func TestLoadDoesNotMoveHashedClients(t *testing.T) {
	r := importtest.Import(t, Read, "upstream app { ip_hash; server 10.0.0.1; server 10.0.0.2; } server {"+app+"}")
	if got := r.File.Pools[0].Hash.Factor; got != distconf.NoBalanceLimit {
		t.Errorf("got %d\n%s", got, r.Text)
	}
}

func TestServerConditionsApplyToAuthRequest(t *testing.T) {
	for condition, want := range map[string]string{
		"$arg_token != s": "501", "$uri !~ ^/a/": "501",
		"$arg_debug": "app /a/?token=s", "$uri ~ ^/b": "app /a/?token=s", "$http_x_role = guest": "app /a/?token=s",
	} {
		r := importtest.Import(t, Read, upstreams+"server { if ("+condition+`) { return 403; }
			location / { auth_request /check; proxy_pass http://app; } location = /check { internal; proxy_pass http://other; } }`)
		if got := r.Outcome(request{Target: "/a/?token=s"}); got != want {
			t.Errorf("%s: got %s, want %s\n%s", condition, got, want, r.Text)
		}
	}
}

func TestMapOfHostNamesIgnoresAFinalDot(t *testing.T) {
	for _, source := range []string{"$http_host", "$host", "$http_x_site", "$ssl_server_name"} {
		for _, key := range []string{"admin.test", "*.test", ".admin.test", "admin.*", `~^admin\.test$`, `~*N\.TEST$`} {
			r := importtest.Import(t, Read, upstreams+"map "+source+" $deny { hostnames; "+key+" 1; }"+
				"server { listen 80 ssl;"+tls+"if ($deny) { return 403; }"+app+"}")
			for host, want := range map[string]string{"admin.test": "403", "admin.test.": "403", "a.example.": "app /"} {
				if got := r.Outcome(request{Target: "/", Host: host, ServerName: host, Fields: []string{"X-Site: " + host}}); got != want {
					t.Errorf("%s, %s, %s: got %s, want %s", source, key, host, got, want)
				}
			}
		}
	}
}
