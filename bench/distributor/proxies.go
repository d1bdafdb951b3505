package main

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"

	"github.com/drover-lb/drover/distributor/loop"
)

var version = regexp.MustCompile(`[0-9]+\.[0-9]+(\.[0-9]+)?`)

// named returns the name of a program with its version.
func named(name, program string) (string, error) {
	out, err := exec.Command(program, "-v").CombinedOutput()
	if err != nil {
		return "", fmt.Errorf("%s -v: %w", program, err)
	}
	return name + " " + string(version.Find(out)), nil
}

// competitors writes the configurations of all proxies. They are equivalent: TLS 1.2 and 1.3, HTTP/2, X-Forwarded-For, three routes, and
// persistent connections to the servers.
func competitors(dir string, o options, app, static int) (out []*proxy, err error) {
	add := func(name, file, config string, command func(file string) []string, own bool) error {
		ports, err := freePorts(3)
		if err != nil {
			return err
		}
		file = filepath.Join(dir, file)
		config = strings.NewReplacer("${threads}", strconv.Itoa(o.threads), "${http}", strconv.Itoa(ports[0]), "${https}", strconv.Itoa(ports[1]),
			"${rsa}", strconv.Itoa(ports[2]), "${app}", strconv.Itoa(app), "${static}", strconv.Itoa(static), "${dir}", dir).Replace(config)
		out = append(out, &proxy{name: name, port: ports[0], secure: ports[1], rsa: ports[2], own: own, command: command(file)})
		return os.WriteFile(file, []byte(config), 0o644)
	}
	for i, program := range o.haproxy {
		name, err := named("haproxy", program)
		if err != nil {
			return nil, err
		}
		if err := add(name, fmt.Sprintf("haproxy%d.cfg", i), haproxyConf, func(file string) []string { return []string{program, "-db", "-f", file} }, false); err != nil {
			return nil, err
		}
	}
	for i, program := range o.nginx {
		name, err := named("nginx", program)
		if err != nil {
			return nil, err
		}
		id := fmt.Sprintf("nginx%d", i)
		if err := add(name, id+".conf", nginxConf(dir, id, o.threads, nginxServers), func(file string) []string {
			return []string{program, "-p", dir, "-e", filepath.Join(dir, id+".log"), "-c", file}
		}, false); err != nil {
			return nil, err
		}
	}
	engines := []string{"epoll"}
	if loop.Probe() == nil {
		engines = append(engines, "io_uring")
	}
	for _, engine := range engines {
		if err := add("drover, "+engine, engine+".yaml", `distributor: {threads: ${threads}, socket: "", engine: `+engine+distributorConf, func(file string) []string {
			return []string{filepath.Join(o.programs, "drover-distributor"), "--log-level", "error", "--config", file}
		}, true); err != nil {
			return nil, err
		}
	}
	return out, nil
}

const haproxyConf = `global
  nbthread ${threads}
  maxconn 4000
  tune.ssl.cachesize 20000
defaults
  mode http
  timeout connect 5s
  timeout client 60s
  timeout server 60s
  option forwardfor
  option splice-response
  http-reuse always
frontend web
  bind 127.0.0.1:${http}
  bind 127.0.0.1:${https} ssl crt ${dir}/site.pem alpn h2,http/1.1
  bind 127.0.0.1:${rsa} ssl crt ${dir}/rsa.pem alpn h2,http/1.1
  http-request redirect scheme https if { path_beg /redirect }
  use_backend static if { path /static } || { path_beg /static/ }
  default_backend app
backend app
  server app 127.0.0.1:${app}
backend static
  server static 127.0.0.1:${static}
`

// nginxServers allows a single connection to carry all streams of a run. All versions support the form "listen ... http2".
const nginxServers = `
  ssl_protocols TLSv1.2 TLSv1.3; ssl_session_cache shared:all:10m;
  upstream app { server 127.0.0.1:${app}; keepalive 256; keepalive_requests 1000000000; }
  upstream static { server 127.0.0.1:${static}; keepalive 256; }
  server {
    listen 127.0.0.1:${http} reuseport backlog=4096;
    listen 127.0.0.1:${https} ssl http2 reuseport backlog=4096; ssl_certificate site.crt; ssl_certificate_key site.key;
    proxy_http_version 1.1; proxy_set_header Connection ""; proxy_set_header Host $http_host;
    proxy_set_header X-Forwarded-For $proxy_add_x_forwarded_for; proxy_max_temp_file_size 0;
    location /redirect { return 302 https://$host$request_uri; }
    location /static { proxy_pass http://static; }
    location / { proxy_pass http://app; }
  }
  server {
    listen 127.0.0.1:${rsa} ssl http2 reuseport backlog=4096; ssl_certificate rsa.crt; ssl_certificate_key rsa.key;
    location / { proxy_pass http://app; }
  }`

const distributorConf = `}
http: {listen: ""}
listeners:
  - {address: 127.0.0.1, port: ${http}}
  - {address: 127.0.0.1, port: ${https}, protocol: https, certificates: [{cert: site.crt, key: site.key}]}
  - {address: 127.0.0.1, port: ${rsa}, protocol: https, certificates: [{cert: rsa.crt, key: rsa.key}]}
pools:
  - {name: app, port: ${app}, real_servers: [127.0.0.1]}
  - {name: static, port: ${static}, real_servers: [127.0.0.1]}
  - {name: bare, port: ${app}, client_fields: [], real_servers: [127.0.0.1]}
routes:
  - {path: /redirect, redirect: "https://{host}{path}"}
  - {path: /static, pool: static}
  - {path: /bare, pool: bare}
  - {pool: app}
`
