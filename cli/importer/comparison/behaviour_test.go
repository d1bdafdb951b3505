package comparison

import (
	"bufio"
	"context"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"net/netip"
	"os/exec"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/drover-lb/drover/api/healthcheck"
	"github.com/drover-lb/drover/api/healthcheck/probe"
	"github.com/drover-lb/drover/api/spec"
	"github.com/drover-lb/drover/cli/importer/haproxy"
	"github.com/drover-lb/drover/cli/importer/importtest"
	"github.com/drover-lb/drover/cli/importer/nginx"
	"github.com/drover-lb/drover/distributor/check"
	"github.com/drover-lb/drover/distributor/proxy"
	"github.com/drover-lb/drover/internal/conf/distconf"
	"github.com/drover-lb/drover/internal/testutil/filetest"
	"github.com/drover-lb/drover/internal/testutil/nettest"
	"github.com/drover-lb/drover/internal/testutil/polltest"
	"github.com/drover-lb/drover/internal/testutil/runtest"
)

// behaviour is a part of a configuration, with what a client observes before and after its import.
type behaviour struct {
	name, text string
	client     func(*testing.T) string
	want       string
}

const (
	pause = 2 * time.Second // of streams; longer than the short timeouts of the configurations
	get   = " HTTP/1.1\r\nHost: a.test\r\n"
)

// serveBehaviours starts a server whose paths select its behaviour. The one on port 9001 is the faulty one.
func serveBehaviours(t *testing.T, port string) *http.Server {
	l, err := net.Listen("tcp", "127.0.0.1:"+port)
	if err != nil {
		t.Fatal(err)
	}
	s := &http.Server{Handler: http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		n, _ := io.Copy(io.Discard, r.Body)
		raw := func(text string) {
			c, _, _ := http.NewResponseController(w).Hijack()
			fmt.Fprint(c, text)
			time.AfterFunc(100*time.Millisecond, func() { c.Close() })
		}
		switch path := r.URL.Path; {
		case r.Method == http.MethodOptions, path == "/busy" && port == "9001": // net/http responds to OPTIONS * itself
			w.WriteHeader(http.StatusServiceUnavailable)
		case path == "/hang" && port == "9001":
			<-r.Context().Done()
		case path == "/events":
			w.Header().Set("Content-Type", "text/event-stream")
			_ = http.NewResponseController(w).Flush()
			time.Sleep(pause)
			fmt.Fprint(w, "news")
		case strings.HasPrefix(path, "/git"), strings.HasPrefix(path, "/repo"):
			fmt.Fprint(w, r.RequestURI)
		case path == "/user":
			fmt.Fprint(w, r.Header.Get("X-User"), " ", r.RequestURI)
		case path == "/size":
			fmt.Fprint(w, n>>20)
		case path == "/moved":
			w.Header().Set("Location", "https://b.test/")
			w.WriteHeader(http.StatusFound)
		case path == "/client":
			fmt.Fprint(w, r.Header["X-Forwarded-For"])
		case path == "/lf":
			raw("HTTP/1.1 200 OK\nContent-Length: 2\n\nok")
		case path == "/dies" && port == "9001":
			raw("")
		case path == "/scheme":
			fmt.Fprint(w, r.Header["X-Forwarded-Proto"])
		case path == "/connection":
			fmt.Fprint(w, r.RemoteAddr)
		case path == "/once":
			raw("HTTP/1.1 200 OK\r\nContent-Length: 0\r\n\r\n")
		default:
			fmt.Fprint(w, port)
		}
	})}
	go s.Serve(l) //nolint:errcheck // ends with Close
	t.Cleanup(func() { _ = s.Close() })
	return s
}

func responseOn(c net.Conn) string {
	res, err := http.ReadResponse(bufio.NewReader(c), nil)
	if err != nil {
		return "closed"
	}
	body, _ := io.ReadAll(res.Body)
	if res.StatusCode != http.StatusOK {
		body = []byte(res.Header.Get("Location"))
	}
	return strings.TrimSpace(fmt.Sprintf("%d %s", res.StatusCode, body))
}

// sends returns a client that completes each request with an empty line, and lists the sorted responses.
func sends(requests ...string) func(*testing.T) string {
	return func(t *testing.T) string {
		var out []string
		for _, r := range requests {
			c := nettest.Dial(t, address)
			fmt.Fprint(c, r+"\r\n")
			out = append(out, responseOn(c))
			c.Close()
		}
		slices.Sort(out)
		return strings.Join(out, ", ")
	}
}

func pausesBetweenRequests(t *testing.T) string {
	c := nettest.Dial(t, address)
	defer c.Close()
	fmt.Fprint(c, "GET /"+get+"\r\n")
	responseOn(c)
	time.Sleep(pause)
	fmt.Fprint(c, "GET /"+get+"\r\n")
	return responseOn(c)
}

// countsConnections returns how many connections the server sees for three requests, each on a new connection.
func countsConnections(t *testing.T) string {
	seen := strings.Split(sends(slices.Repeat([]string{"GET /connection" + get}, 3)...)(t), ", ")
	return fmt.Sprint(len(slices.Compact(seen)), " ", seen[0][:3])
}

// The clients that both proxies get.
var (
	listens     = sends("GET /events" + get)
	needsRetry  = sends("GET /busy"+get, "GET /busy"+get, "GET /hang"+get, "GET /hang"+get)
	usesCDN     = sends("GET /client"+get+"CF-Connecting-IP: 192.0.2.1\r\n", "GET /client"+get+"CF-Connecting-IP: 192.0.2.2\r\n")
	postsAtOnce = sends("GET /once"+get, "GET /once"+get, "POST /once"+get, "POST /once"+get)
	takesTurns  = sends("GET /"+get, "GET /"+get, "GET /"+get)
)

const allRetried = "200 9002, 200 9002, 200 9002, 200 9002"

func TestNginxBehaviours(t *testing.T) {
	skipUnlessRequested(t)
	const one, two = "location / { proxy_pass http://127.0.0.1:9001; }", "location / { proxy_pass http://two; }"
	const kept = "location / { proxy_pass http://kept; }"
	push := "POST /size" + get + "Transfer-Encoding: chunked\r\n\r\n1100000\r\n" + strings.Repeat("x", 17<<20) + "\r\n0\r\n"
	frame := "load_module " + streamModule + `; events {}
		stream { server { listen 8081; proxy_timeout 1s; proxy_pass 127.0.0.1:9001; } }
		http { ` + nginxFiles(t.TempDir()) + `map $http_host $deny { hostnames; admin.test 1; }
		upstream two { server 127.0.0.1:9001; server 127.0.0.1:9002; server 127.0.0.1:9002; }
		upstream kept { server 127.0.0.1:9001; keepalive 4; } proxy_http_version 1.1;
		server { listen 8082; keepalive_timeout 1s; return 204; } server { listen 8080; %s } }`
	compareBehaviours(t, oldProxy{name: "nginx", args: nginxArgs, read: nginx.Read}, frame, []behaviour{
		{"final dot", "if ($deny) { return 403; }" + one, sends("GET / HTTP/1.1\r\nHost: admin.test.\r\n", "GET /"+get), "200 9001, 403"},
		{"large push", "client_max_body_size 512m;" + one, sends(push), "200 17"},
		{"quiet stream", one, listens, "200 news"},
		{"stream with a timeout", "proxy_read_timeout 1s; proxy_buffering off;" + one, listens, "200"},
		{"keep-alive", one, pausesBetweenRequests, "200 9001"},
		{"one request per connection", one, postsAtOnce, "200, 200, 200, 200"},
		{"new connections", one, countsConnections, "3 200"},
		{"reused connection", `proxy_set_header Connection "";` + kept, countsConnections, "1 200"},
		{"keepalive with Connection: close", "proxy_set_header Connection close;" + kept, countsConnections, "3 200"},
		{"default retry after a close", two, sends(slices.Repeat([]string{"GET /dies" + get}, 4)...), allRetried},
		{"addresses behind a proxy", "set_real_ip_from 127.0.0.1; real_ip_header CF-Connecting-IP; proxy_set_header X-Forwarded-Proto " +
			"$remote_addr;" + one, sends("GET /scheme" + get + "CF-Connecting-IP: invalid\r\n"), "200 [127.0.0.1]"},
		{"one X-Forwarded-For", "set_real_ip_from 127.0.0.1; real_ip_header CF-Connecting-IP; proxy_set_header X-Forwarded-For " +
			"$proxy_add_x_forwarded_for;" + one, sends("GET /client" + get + "CF-Connecting-IP: 192.0.2.2\r\nX-Forwarded-For: 192.0.2.9\r\n"),
			"200 [192.0.2.9, 192.0.2.2]"},
		{"bare line feeds", one, sends("GET /lf" + get), "200 ok"},
		{"repeated server", two, takesTurns, "200 9001, 200 9002, 200 9002"},
		{"retry", "proxy_read_timeout 1s; proxy_next_upstream timeout http_503;" + two,
			sends(slices.Repeat([]string{"GET /busy" + get, "GET /hang" + get}, 3)...), allRetried + ", 200 9002, 200 9002"},
		{"retry after a close", "proxy_next_upstream error http_502;" + two, sends(slices.Repeat([]string{"GET /dies" + get}, 4)...), allRetried},
		{"client's address", "set_real_ip_from 127.0.0.1; real_ip_header CF-Connecting-IP; deny 192.0.2.1;" +
			"proxy_set_header X-Forwarded-For $proxy_add_x_forwarded_for;" + one, usesCDN, "200 [192.0.2.2], 403"},
		{"Location", "proxy_hide_header Location; add_header Location $upstream_http_location;" + one,
			sends("GET /moved" + get), "302 https://b.test/"},
	})
}

func TestHAProxyBehaviours(t *testing.T) {
	skipUnlessRequested(t)
	const one, second = "server a 127.0.0.1:9001\n", "server b 127.0.0.1:9002\n"
	const frame = "global\nnbthread 1\nmaxconn 100\ndefaults\ntimeout connect 5s\nlisten tcp\nbind :8081\ntimeout server 1s\n" + one +
		"listen other\nmode http\nbind :8082\ntimeout client 1s\ntimeout http-keep-alive 1s\n" + one + "listen web\nmode http\nbind :8080\n%s\n"
	const backend = "\ndefault_backend b\nbackend b\nmode http\nhttp-reuse always\n" + one
	restarting := serveBehaviours(t, "9003")
	meetsRestart := func(sub *testing.T) string {
		restarting.Close()
		c := nettest.Dial(sub, address)
		defer c.Close()
		fmt.Fprint(c, "POST /"+get+"\r\n")
		time.Sleep(pause / 4)
		restarting = serveBehaviours(t, "9003")
		return responseOn(c)
	}
	compareBehaviours(t, oldProxy{name: "haproxy", args: haproxyArgs, read: haproxy.Read}, frame, []behaviour{
		{"quiet stream", one + "timeout server 1d", listens, "200 news"},
		{"stream with a timeout", one + "timeout server 1s", listens, "200"},
		{"keep-alive", one, pausesBetweenRequests, "200 9001"},
		{"one request per connection", one + "option http-server-close", postsAtOnce, "200, 200, 200, 200"},
		{"http-server-close", one + "http-reuse always\noption http-server-close", countsConnections, "3 200"},
		{"httpclose", one + "http-reuse always\noption httpclose", countsConnections, "3 200"},
		{"http-reuse never", one + "http-reuse never", countsConnections, "3 200"},
		{"replaced mode", one + "http-reuse always\noption httpclose\noption http-keep-alive", countsConnections, "1 200"},
		{"http-server-close of a frontend", "option http-server-close" + backend, countsConnections, "3 200"},
		{"httpclose of a frontend", "option httpclose" + backend, countsConnections, "3 200"},
		{"escaped slash", one + `http-request replace-path /git\/?(.*) \/\1`, sends("GET /git/repo/a%2Fb?c" + get), "200 /repo/a%2Fb?c"},
		{"bare line feeds", one, sends("GET /lf" + get), "200 ok"},
		{"repeated server", one + second + "server c 127.0.0.1:9002", takesTurns, "200 9001, 200 9002, 200 9002"},
		{"retry", one + second + "timeout server 1s\noption redispatch 1\nretry-on 503 response-timeout", needsRetry, allRetried},
		{"client's address", one + "option forwardfor\nhttp-request set-src hdr(CF-Connecting-IP) if { src 127.0.0.1 }\n" +
			"http-request deny if { src 192.0.2.1 }", usesCDN, "200 [192.0.2.2], 403"},
		{"fields behind a proxy", one + "option forwardfor\nhttp-request set-src hdr(CF-Connecting-IP) if { src 127.0.0.1 }\n" +
			"http-request del-header X-Forwarded-For\nhttp-request add-header X-Forwarded-Proto https",
			sends("GET /scheme"+get, "GET /client"+get+"CF-Connecting-IP: 192.0.2.2\r\nX-Forwarded-For: 192.0.2.9\r\n"),
			"200 [192.0.2.2], 200 [https]"},
		{"Location", one + `http-response replace-header Location ^http:(.*) https:\1`, sends("GET /moved" + get), "302 https://b.test/"},
		{"OPTIONS *", "option httpchk OPTIONS *\nserver a 127.0.0.1:9001 check", pausesBetweenRequests, "200 9001"},
		{"restart", "server a 127.0.0.1:9003 check", func(t *testing.T) string { pausesBetweenRequests(t); return meetsRestart(t) }, "200 9003"},
	})
}

func skipUnlessRequested(t *testing.T) {
	if !*behaviours || !isolated {
		t.Skip("needs -behaviours and a network namespace")
	}
}

// compareBehaviours runs each client against the old proxy, and then against the import. frame is the format of a configuration.
func compareBehaviours(t *testing.T, p oldProxy, frame string, list []behaviour) {
	serveBehaviours(t, "9001")
	serveBehaviours(t, "9002")
	for _, b := range list {
		text := fmt.Sprintf(frame, b.text)
		for name, start := range map[string]func(*testing.T, string){p.name: p.start, "import": p.startImport} {
			t.Run(b.name+"/"+name, func(t *testing.T) {
				start(t, text)
				polltest.Until(t, "the proxy listens", func() bool {
					c, err := net.Dial("tcp", address)
					return err == nil && c.Close() == nil
				})
				if got := b.client(t); got != b.want {
					t.Errorf("got %s, want %s", got, b.want)
				}
			})
		}
	}
}

func (p oldProxy) start(t *testing.T, text string) {
	cmd := exec.CommandContext(t.Context(), p.name, p.args(filetest.Temp(t, "old.conf", text))...)
	cmd.Stderr = t.Output()
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = cmd.Wait() }) // it is killed
}

// startImport runs a distributor with its health checks.
func (p oldProxy) startImport(t *testing.T, text string) {
	f, log := importtest.Import(t, p.read, text).File, slog.New(slog.NewTextHandler(t.Output(), nil))
	f.Distributor.Threads = 1
	d, err := proxy.New(f, nil, log)
	if err != nil {
		t.Fatal(err)
	}
	checks := check.New(t.Context(), func(ctx context.Context, server netip.AddrPort, c *distconf.Check) error {
		target := healthcheck.Target{Check: spec.Check{Check: c.Check}, Place: spec.Place{To: server}}
		target.Check.Path = spec.PathRIP
		_, err := new(probe.Prober).Probe(ctx, target, 0)
		return err
	}, log)
	t.Cleanup(checks.Wait)
	checks.Use(f, d.SetUp())
	checks.Await(t.Context())
	runtest.Start(t, d.Run)
}
