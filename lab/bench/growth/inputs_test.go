package growth

import (
	"bytes"
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"github.com/drover-lb/drover/api/spec"
	"github.com/drover-lb/drover/cli/importer"
	"github.com/drover-lb/drover/cli/importer/haproxy"
	"github.com/drover-lb/drover/cli/importer/ipvsadm"
	"github.com/drover-lb/drover/cli/importer/keepalived"
	"github.com/drover-lb/drover/cli/importer/ldirectord"
	"github.com/drover-lb/drover/cli/importer/nginx"
	"github.com/drover-lb/drover/cli/importer/proxymodel"
	"github.com/drover-lb/drover/distributor/passwords"
	"github.com/drover-lb/drover/internal/conf/distconf"
)

// input is a kind of file that grows in one direction.
type input struct {
	name  string
	usual int // number of items
	read  func(path string) error
	// parts alternate between a fixed text and one that is repeated for each item. In the latter, # is a unique word, and @ two
	// unique bytes of an IPv4 address.
	parts []string
}

const (
	nginxEnd     = "location / { proxy_pass http://10.0.0.1; } }\n"
	haproxyStart = "defaults\n mode http\n timeout connect 5s\nfrontend web\n bind :80\n"
	haproxyEnd   = " default_backend app\nbackend app\n server a 10.0.0.1:80 check\n"
	haproxyPool  = "backend b#\n server a 10.1.@:80 check\n server b 10.2.@:80 check\n"
	listeners    = "listeners: [{address: 0.0.0.0, port: 80}]\n"
	service      = "  - {name: s#, address: 10.9.@, port: 80, real_servers: [10.1.@, 10.2.@]}\n"
)

var inputs = []input{
	{"nginx/redirects", 200, importSite(nginx.Read), []string{"server {\n", "location = /# { return 301 /new/#; }\n", nginxEnd}},
	{"nginx/rewrites", 100, importSite(nginx.Read), []string{"server {\n", "rewrite ^/#$ /new/# permanent;\n", nginxEnd}},
	{"nginx/prefixes", 100, importSite(nginx.Read), []string{"server {\n", "location /#/ { proxy_pass http://10.1.@; }\n", nginxEnd}},
	{"nginx/denied networks", 200, importSite(nginx.Read), []string{"server {\n", "deny 10.@.0/24;\n", nginxEnd}},
	{"nginx/servers", 100, importSite(nginx.Read), []string{"", `upstream u# { server 10.1.@; server 10.2.@; }
		server { listen 80; listen [::]:80; server_name #.test www.#.test; return 301 https://$host$request_uri; }
		server { listen 443 ssl; server_name #.test www.#.test; ssl_certificate /#.pem; ssl_certificate_key /#.key;
			location /admin { allow 10.0.0.0/8; deny all; proxy_pass http://u#; }
			location / { proxy_pass http://u#; proxy_set_header Host $host; } }` + "\n"}},
	{"nginx/wildcards", 100, importSite(nginx.Read),
		[]string{"", "server { server_name .#.test; location / { proxy_pass http://10.1.@; } }\n"}},
	{"nginx/closed servers", 100, importSite(nginx.Read), []string{"server { " + nginxEnd, "server { server_name #.test; root /#; }\n"}},
	{"nginx/real servers", 200, importSite(nginx.Read),
		[]string{"upstream u {\n", "server 10.1.@;\n", "} server { location / { proxy_pass http://u; } }"}},
	{"haproxy/hosts", 100, importSite(haproxy.Read),
		[]string{haproxyStart, " acl # hdr(host) -i #.test\n use_backend b# if #\n", haproxyEnd, haproxyPool}},
	{"haproxy/paths", 100, importSite(haproxy.Read), []string{haproxyStart, " use_backend b# if { path_beg /#/ }\n", haproxyEnd, haproxyPool}},
	{"haproxy/redirects", 200, importSite(haproxy.Read),
		[]string{haproxyStart, " http-request redirect location /new/# code 301 if { path /# }\n", haproxyEnd}},
	{"haproxy/real servers", 200, importSite(haproxy.Read), []string{haproxyStart + haproxyEnd, " server # 10.1.@:80 check\n"}},
	{"keepalived/services", 200, importKeepalived, []string{"", `virtual_server 10.9.@ 80 { lb_algo wrr
		lb_kind DR
		protocol TCP
		real_server 10.1.@ 80 {
			TCP_CHECK {
			}
		}
		}` + "\n"}},
	{"keepalived/real servers", 200, importKeepalived,
		[]string{"virtual_server 10.9.0.1 80 {\nlb_algo wrr\nlb_kind DR\nprotocol TCP\n", "real_server 10.1.@ 80 {\nTCP_CHECK {\n}\n}\n", "}\n"}},
	{"ldirectord/services", 200, importLdirectord, []string{"", "virtual=10.9.@:80\n\treal=10.1.@:80 gate\n\tchecktype=connect\n"}},
	{"ldirectord/real servers", 200, importLdirectord, []string{"virtual=10.9.0.1:80\n\tchecktype=connect\n", "\treal=10.1.@:80 gate\n"}},
	{"ipvsadm/services", 200, importIPVSAdm, []string{"", "-A -t 10.9.@:80 -s wrr\n-a -t 10.9.@:80 -r 10.1.@:80 -g -w 1\n"}},
	{"ipvsadm/real servers", 200, importIPVSAdm, []string{"-A -t 10.9.0.1:80 -s wrr\n", "-a -t 10.9.0.1:80 -r 10.1.@:80 -g -w 1\n"}},
	{"specification/services", 200, parse(spec.ParseSpec), []string{"vips:\n", "  - 10.9.@\n", "services:\n", service}},
	{"specification/real servers", 1000, parse(spec.ParseSpec),
		[]string{"vips: [10.9.0.1]\nservices:\n- address: 10.9.0.1\n  port: 80\n  real_servers:\n", "  - address: 10.1.@\n    weight: 2\n"}},
	{"director/services", 200, parse(spec.Parse), []string{"director: {interface: eth0}\nvips:\n", "  - 10.9.@\n", "services:\n", service}},
	{"source/services", 200, parse(func(name string, b []byte) (*spec.File, error) { return spec.ParseSource(name, b, nil) }),
		[]string{"vips:\n", "  - 10.9.@\n", "services:\n", service}},
	{"distributor/hosts", 500, parse(distconf.Parse),
		[]string{listeners + "pools:\n", "  - {name: p#, real_servers: ['10.1.@:80']}\n", "routes:\n", "  - {host: #.test, pool: p#}\n"}},
	{"distributor/redirects", 500, parse(distconf.Parse),
		[]string{listeners + "pools: []\nroutes:\n", "  - {path: {exact: /#}, redirect: /new/#}\n"}},
	{"distributor/real servers", 1000, parse(distconf.Parse),
		[]string{listeners + "routes: [{pool: a}]\npools:\n- name: a\n  real_servers:\n", "  - 10.1.@:80\n"}},
	{"passwords/users", 1000, parse(func(_ string, b []byte) (*passwords.Users, error) { return passwords.Parse(b) }),
		[]string{"", "#:$2y$05$c4WoMPo3SXsafkva.HHa6uXQZWr7oboPiC2bT/r7q1BB8I2s0BRqC\n"}},
}

// generation makes the words of each file unique, so that no cache of an earlier run applies.
var generation int

// write creates a file with a number of items.
func (in input) write(dir string, items int) (path string, err error) {
	generation++
	var text strings.Builder
	for i, part := range in.parts {
		if i%2 == 0 {
			text.WriteString(part)
			continue
		}
		for n := range items {
			word := fmt.Sprintf("n%05dg%04d", n, generation)
			text.WriteString(strings.ReplaceAll(strings.ReplaceAll(part, "#", word), "@", fmt.Sprintf("%d.%d", n/250, 1+n%250)))
		}
	}
	path = filepath.Join(dir, "input")
	return path, os.WriteFile(path, []byte(text.String()), 0o600)
}

func parse[T any](parser func(name string, content []byte) (T, error)) func(string) error {
	return func(path string) error {
		content, err := os.ReadFile(path)
		if err == nil {
			_, err = parser(path, content)
		}
		return err
	}
}

func importSite(read func(string) (*proxymodel.Site, error)) func(string) error {
	return func(path string) error {
		s, err := read(path)
		if err != nil {
			return err
		}
		for _, c := range s.Closures { // an importer that gives up is fast, too
			if !c.NeedsWebServer() {
				return fmt.Errorf("%s: %w", c, c.Causes[0].Err)
			}
		}
		s.Caveats()
		_, _, err = s.Document()
		return err
	}
}

func importKeepalived(path string) error {
	return document(keepalived.Read(path, keepalived.Options{}))
}

func importLdirectord(path string) error { return document(ldirectord.Read(path)) }

var importIPVSAdm = parse(func(name string, content []byte) (any, error) {
	return nil, document(ipvsadm.Read(bytes.NewReader(content), name))
})

func document(r *importer.Result, err error) error {
	if err != nil {
		return err
	}
	if _, rejected := r.Document("input"); len(rejected)+len(r.Omitted) > 0 || len(r.Services) == 0 {
		return fmt.Errorf("the import is incomplete: %v %v", rejected, r.Omitted)
	}
	return nil
}
