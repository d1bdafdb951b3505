package main

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
)

// This file describes a realistic site: HTTP/2 with the header of a browser, 200 routes, a rate limit, header rules, an access log, TLS to
// the servers, and 30 KB of JSON. Each proxy compresses at its default level if the client asks for it.

var siteRegexps = func() []string {
	out := []string{
		`(?i)\.(css|js|mjs|map)$`, `(?i)\.(png|jpe?g|gif|svg|webp|ico)$`, `(?i)\.(woff2?|ttf|eot)$`, `\.php(/|$)`, `/\.(git|env|ht)`,
		`(?i)\.(bak|sql|log|ini)$`, `(?i)/(wp-admin|wp-login|xmlrpc)`, `/[0-9a-f]{32}/download$`, `^/(en|de|fr)/blog/[0-9]{4}/`,
		`^/sitemap.*\.xml$`,
	}
	for _, name := range strings.Fields("users carts items offers stores coupons reviews images invoices returns") {
		out = append(out, "^/api/v[0-9]+/"+name+"/[0-9]+$")
	}
	return out
}()

var sitePrefixes = func() (out []string) {
	for _, first := range []string{"api", "shop", "account"} {
		for _, second := range []string{"orders", "catalogue", "search"} {
			for i := range 20 {
				out = append(out, fmt.Sprintf("/%s/%s%d", first, second, i))
			}
		}
	}
	return out
}()

// browsers returns the clients of the site, which accept these codings.
func browsers(codings string) *workload {
	w := &workload{connections: 16, streams: 8, tls: true, site: true, size: len(sitePage()), compressed: codings != "identity"}
	w.fields = slices.Concat(browserFields, [][2]string{{"accept-encoding", codings}})
	for i := 3; i < len(sitePrefixes); i += 9 {
		w.paths = append(w.paths, fmt.Sprintf("%s/garden-furniture/oak-table-%d?ref=list&page=2", sitePrefixes[i], 4711+i))
	}
	return w
}

var browserFields = [][2]string{
	{"sec-ch-ua", `"Chromium";v="140", "Not=A?Brand";v="24"`},
	{"sec-ch-ua-mobile", "?0"},
	{"sec-ch-ua-platform", `"Linux"`},
	{"user-agent", "Mozilla/5.0 (X11; Linux x86_64) AppleWebKit/537.36 (KHTML, like Gecko) Chrome/140.0.0.0 Safari/537.36"},
	{"accept", "text/html,application/xhtml+xml,application/xml;q=0.9,image/avif,image/webp,*/*;q=0.8"},
	{"sec-fetch-site", "same-origin"},
	{"sec-fetch-mode", "cors"},
	{"sec-fetch-dest", "empty"},
	{"referer", "https://localhost/shop/catalogue/garden?page=2&sort=price"},
	{"accept-language", "en-GB,en;q=0.9,de;q=0.8"},
	{"priority", "u=1, i"},
	{"cache-control", "max-age=0"},
	{"cookie", "_ga=GA1.1.1234567890.1700000000; consent=analytics%3Dno%26ads%3Dno; theme=dark; csrf=" + strings.Repeat("9f8e7d6c", 8) +
		"; session=" + strings.Repeat("aZ09bY18", 24)},
}

const pageFields = "Cache-Control: private, max-age=0\r\nETag: \"5f3c-63a1\"\r\nX-Powered-By: shop\r\nX-Request-Cost: 12\r\n"

// sitePage returns a list of products, which compresses to about 30 %.
func sitePage() string {
	r := rand.New(rand.NewPCG(1, 1))
	vocabulary := make([]string, 400)
	for i := range vocabulary {
		for range 3 + r.IntN(7) {
			vocabulary[i] += string("etaoinshrdlucmfw"[r.IntN(16)])
		}
	}
	words := func(n int, separator string) string {
		chosen := make([]string, n)
		for i := range chosen {
			chosen[i] = vocabulary[r.IntN(len(vocabulary))]
		}
		return strings.Join(chosen, separator)
	}
	var items []string
	for size := 0; size < 30_000; size += len(items[len(items)-1]) + 2 {
		items = append(items, fmt.Sprintf(
			`{"id": %d, "name": %q, "price": %.2f, "in_stock": %t, "url": "https://localhost/shop/%s", "description": %q}`,
			r.IntN(1e7), words(3, " "), r.Float64()*1000, r.IntN(5) > 0, words(2, "-"), words(14, " ")))
	}
	return `{"items": [` + strings.Join(items, ", ") + "]}"
}

// lines returns format once for each value.
func lines(format string, values []string) string {
	var b strings.Builder
	for _, v := range values {
		fmt.Fprintf(&b, format+"\n", v)
	}
	return b.String()
}

// siteConfigurations gives HAProxy and nginx buffers for a whole page, as their operators would.
var siteConfigurations = configurations{
	haproxy: haproxyGlobal + `  tune.bufsize 65536
` + haproxyDefaults + `frontend web
  bind 127.0.0.1:${http}
  bind 127.0.0.1:${https} ssl crt ${dir}/site.pem alpn h2,http/1.1
  log stdout format raw local0
  option httplog
  stick-table type ip size 100k expire 10s store http_req_rate(1s)
  http-request track-sc0 src
  http-request deny deny_status 429 if { sc_http_req_rate(0) gt 1000000 }
  http-request set-header X-Real-IP %[src]
  http-request del-header X-Debug
  http-response set-header Strict-Transport-Security max-age=31536000
  http-response set-header X-Content-Type-Options nosniff
  http-response del-header X-Powered-By
  http-request deny if { path_reg -f ${dir}/regexps.txt }
  compression algo gzip
  compression type application/json
  use_backend %[path,map_beg(${dir}/prefixes.map,app)]
backend app
  server app 127.0.0.1:${pages} ssl verify required ca-file ${dir}/site.crt verifyhost localhost alpn http/1.1
`,
	nginx: nginxCommon + `
  limit_req_zone $binary_remote_addr zone=clients:10m rate=1000000r/s;
  upstream app { server 127.0.0.1:${pages}; keepalive 256; keepalive_requests 1000000000; }
  server {
    listen 127.0.0.1:${http};
    listen 127.0.0.1:${https} ssl http2 reuseport backlog=4096; ssl_certificate ../site.crt; ssl_certificate_key ../site.key;
    access_log ${log} combined buffer=32k flush=1s;
    limit_req zone=clients burst=1000000 nodelay;
    proxy_set_header Connection ""; proxy_set_header Host $http_host; proxy_set_header X-Forwarded-For $remote_addr;
    proxy_set_header X-Real-IP $remote_addr; proxy_set_header X-Debug ""; proxy_hide_header X-Powered-By;
    add_header Strict-Transport-Security max-age=31536000; add_header X-Content-Type-Options nosniff;
    proxy_ssl_verify on; proxy_ssl_name localhost; proxy_ssl_trusted_certificate ../site.crt;
    proxy_ssl_protocols TLSv1.3; proxy_ssl_conf_command Ciphersuites TLS_AES_128_GCM_SHA256;
    gzip on; gzip_types application/json; gzip_vary on;
` + lines(`    location ~ "%s" { return 403; }`, siteRegexps) + lines("    location %s/ { proxy_pass https://app; }", sitePrefixes) + "  }",
	drover: `distributor: {threads: ${threads}, socket: "", engine: ${engine}, access_log: {path: ${log}, format: combined}}
http: {listen: ""}
listeners:
  - {address: 127.0.0.1, port: ${http}}
  - address: 127.0.0.1
    port: ${https}
    protocol: https
    certificates: [{cert: ${dir}/site.crt, key: ${dir}/site.key}]
    rate_limit: 1000000/s
    compression: true
    request_headers: {set: {X-Real-IP: "{client}"}, remove: X-Debug}
    response_headers: {set: {Strict-Transport-Security: max-age=31536000, X-Content-Type-Options: nosniff}, remove: X-Powered-By}
pools:
  - {name: app, port: ${pages}, protocol: https, tls: {server_name: localhost, ca: ${dir}/site.crt}, real_servers: [127.0.0.1]}
routes:
` + lines("  - {path: {regexp: '%s'}, answer: 403}", siteRegexps) + lines("  - {path: %s, pool: app}", sitePrefixes),
}
