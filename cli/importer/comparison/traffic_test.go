package comparison

import (
	"bufio"
	"fmt"
	"io"
	"maps"
	"math/rand/v2"
	"net"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"
)

// address is where first the old proxy listens, and then the distributor.
const address = "127.0.0.1:8080"

// startServers starts the servers on the ports 9001 to 9003, which describe the request that they get, and an authentication service.
func startServers(t *testing.T) {
	for _, port := range []string{"9001", "9002", "9003", "9009"} {
		l, err := net.Listen("tcp", "127.0.0.1:"+port)
		if err != nil {
			t.Fatal(err)
		}
		l = helloListener{l, port}
		s := &http.Server{ReadHeaderTimeout: time.Minute, Handler: http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			if port == "9009" {
				w.Header().Set("X-Who", "ann")
				if r.Header.Get("X-Token") != "s" {
					w.WriteHeader(http.StatusForbidden)
				}
				return
			}
			w.Header().Set("X-Server", port)
			w.Header().Set("X-Private", "1")
			if strings.HasSuffix(r.URL.Path, "/moved") {
				w.Header().Set("Location", "http://"+r.Host+"/login")
				w.WriteHeader(http.StatusFound)
			}
			_, _ = fmt.Fprintf(w, "%s %s host=%s%s", r.Method, r.RequestURI, r.Host, describeFields(r.Header))
		})}
		go s.Serve(l) //nolint:errcheck // ends with Close
		t.Cleanup(func() { _ = s.Close() })
	}
}

// describeFields lists the fields that tests set. It omits those that a distributor always sends, and empty ones.
func describeFields(h http.Header) (out string) {
	for _, name := range slices.Sorted(maps.Keys(h)) {
		value := strings.Join(slices.DeleteFunc(slices.Clone(h[name]), func(v string) bool { return v == "" }), "|")
		if (name[0] == 'X' && !strings.HasPrefix(name, "X-Forwarded-") || name == "Cookie") && value != "" {
			out += " " + name + "=" + value
		}
	}
	return out
}

// request is what a client sends.
type request struct {
	client, method, target, host string
	fields                       []string
	// unusual requests have a spelling that a distributor is documented to treat differently. They only must not get further than before.
	unusual bool
	// hello makes the client begin with a ClientHello, which has the host as its server name.
	hello bool
	// late delays the ClientHello, so that HAProxy usually evaluates its rules without it.
	late bool
}

// choice picks from lists at random.
type choice struct{ *rand.Rand }

func (c choice) of(list ...string) string { return list[c.IntN(len(list))] }

func (c choice) percent(n int) bool { return c.IntN(100) < n }

func (c choice) rarely(text string) string {
	if c.percent(3) {
		return text
	}
	return ""
}

// repeat joins up to n results of f.
func (c choice) repeat(n int, f func() string) (out string) {
	for range c.IntN(n + 1) {
		out += f()
	}
	return out
}

func (c choice) request() request {
	r := request{
		client: c.of("127.0.0.9", "127.1.0.9", "127.1.2.9"),
		method: c.of("GET", "GET", "GET", "GET", "POST", "DELETE", "PROPFIND"),
		host:   c.of("a.test", "a.test", "b.test", "x.b.test", "c.example", "a.test:8080", "B.test", "b.test:8080"),
		target: c.of("", "/a", "/a", "/a/b", "/ab", "/b", "/admin", "/v1", "/v1/a", "/v1/admin", "/.well-known", "/A") +
			c.of("", "/", "/", "/x", "/x.php", "/x.PHP", "/s.css", "/.git/config", "/b/x", "/admin", "/moved"),
	}
	if r.target == "" {
		r.target = "/"
	}
	if r.unusual = c.percent(16); r.unusual {
		if r.target = c.respell(r.target); c.percent(40) {
			r.target = c.respell(r.target)
		}
	} else if r.unusual = c.percent(4); r.unusual && c.percent(50) {
		r.target += "%0a"
	} else if r.unusual {
		r.method = http.MethodTrace
	}
	r.target += c.of("", "", "", "?debug=1", "?debug=0", "?x=1&DEBUG=1", "?debug=0&debug=1", "?token=s", "?xdebug=1", "?debug=%31")
	for _, list := range [][]string{
		{"X-Role: guest", "X-Role: staff", "X-Role: reader, guest", "X-Role: Staff", "X-Role: 0"},
		{"X-Token: s"}, {"X-Staff: 1"}, {"X_Staff: 1", "X.Staff: 1"}, {"X-Who: mallory"},
		{"Cookie: beta=1", "Cookie: a=1; beta=0", "Cookie: BETA=1", "Cookie: xbeta=1"},
		{"Authorization: Basic YW5uOnB3", "Authorization: Basic YW5uOnB3", "Authorization: Basic YW5uOng="}, // ann:pw, ann:x
		{"X-Forwarded-For: 127.1.0.1", "X-Forwarded-For: 127.1.0.1, 127.0.0.1", "X-Forwarded-For: 127.1.2.1"},
	} {
		if c.percent(30) {
			r.fields = append(r.fields, c.of(list...))
		}
	}
	if c.percent(15) {
		r.unusual, r.fields = true, slices.Insert(r.fields, c.IntN(len(r.fields)+1), c.unusualField())
	}
	if c.percent(6) {
		c.pad(&r)
	}
	return r
}

// pad makes the header large. Sizes near a limit are unusual, as the limit of an import can be 1 KiB lower.
func (c choice) pad(r *request) {
	count, size := 1, 1500
	if c.percent(80) {
		shapes := [][2]int{{1, 4096}, {1, 8192}, {1, 15000}, {2, 7500}, {3, 2048}, {5, 4096}, {4, 8000}, {9, 4000}, {45, 20}, {98, 20}, {98, 150}}
		shape := shapes[c.IntN(len(shapes))]
		r.unusual, count, size = true, shape[0], shape[1]+(c.IntN(21)-10)*(1+shape[1]/400*c.IntN(2))
	}
	if count == 1 && c.percent(30) {
		separator := map[bool]string{false: "?", true: "&"}[strings.Contains(r.target, "?")]
		r.target += separator + "pad=" + strings.Repeat("x", size)
		return
	}
	for i := range count {
		r.fields = append(r.fields, padding(i, size))
	}
}

// padding returns a field that has a size in bytes, including the end of its line.
func padding(n, size int) string {
	name := fmt.Sprintf("P%03d: ", n)
	return name + strings.Repeat("x", size-len(name)-len("\r\n"))
}

// respell encodes a character of a path, or inserts something that proxies read differently.
func (c choice) respell(path string) string {
	i := 1 + c.IntN(len(path))
	switch {
	case strings.Contains(path[max(0, i-2):i], "%"):
		return path
	case i < len(path) && c.percent(35) && path[i] != '/' && path[i] != '%':
		return path[:i] + fmt.Sprintf("%%%02x", path[i]) + path[i+1:]
	case i < len(path) && c.percent(20) && path[i] != '%':
		return path[:i] + c.of("%c3%a9", "%c5%bf", "%e2%84%aa", "%ff") + path[i+1:]
	}
	return path[:i] + c.of(";p", ";x.php", ";%2ephp", "//", "/./", "/../", "%c3%a9", "%20", "%2a", "%3f", "%3b", "%0a") + path[i:]
}

// unusualField returns a field with quotes, stray separators or characters outside ASCII. It may repeat the name of another.
func (c choice) unusualField() string {
	var value string
	if c.percent(50) {
		for range 1 + c.IntN(3) {
			value += c.of("beta=1", "beta=1", "beta=0", "beta = 1", "beta= 1", "beta=1 ", `beta="1"`, "beta=", "beta", "b x=1", `a="x`, `y"`,
				`a="\"`, `beta="x,1"`, "beta=é") + c.of("; ", ";", ", ", ",")
		}
		return "Cookie: " + strings.TrimRight(value, c.of("; ,", "; ,", " "))
	}
	for range 1 + c.IntN(3) {
		value += c.of("guest", "staff", "s", "ſtaff", "gueſt", "é", "éé", "É", `"a`, `b"`, `"\"`, `"guest"`, "", "0", "1") + c.of(", ", ",", " ,")
	}
	return c.of("X-Role: ", "X-Role: ", "X-Role: ", "X-Token: ", "X-Staff: ") + strings.TrimRight(value, ", ")
}

// outcome is what a client observes.
type outcome struct {
	status                         int // 0 if the connection is closed
	server, location, fields, body string
}

func (o outcome) refused() bool { return o.status == 0 || o.status >= 400 }

func (o outcome) failsAuthentication() bool {
	return o.status == http.StatusUnauthorized || o.status == http.StatusForbidden && strings.Contains(o.fields, "X-Who=")
}

func (r request) send() (o outcome) {
	d := net.Dialer{LocalAddr: &net.TCPAddr{IP: net.ParseIP(r.client)}, Timeout: time.Minute}
	c, err := d.Dial("tcp", address)
	if err != nil {
		return o
	}
	defer c.Close()                   //nolint:errcheck // nothing is left to send
	_ = c.(*net.TCPConn).SetLinger(0) // leaves no socket in TIME_WAIT
	_ = c.SetDeadline(time.Now().Add(time.Minute))
	if r.late {
		time.Sleep(3 * time.Millisecond) // the properties must hold at any timing
	}
	if r.hello {
		return sendHello(c, r.host)
	}
	lines := slices.Concat([]string{r.method + " " + r.target + " HTTP/1.1", "Host: " + r.host}, r.fields)
	_, _ = io.WriteString(c, strings.Join(lines, "\r\n")+"\r\n\r\n")
	response, err := http.ReadResponse(bufio.NewReader(c), nil)
	if err != nil {
		return o
	}
	defer response.Body.Close() //nolint:errcheck // read only
	body, _ := io.ReadAll(response.Body)
	o = outcome{response.StatusCode, response.Header.Get("X-Server"), response.Header.Get("Location"), describeFields(response.Header), ""}
	for _, host := range []string{r.host, strings.Split(r.host, ":")[0] + ":8080"} { // nginx makes paths absolute
		if rest, ok := strings.CutPrefix(strings.ToLower(o.location), strings.ToLower("http://"+host+"/")); ok {
			o.location = o.location[len(o.location)-len(rest)-1:]
		}
	}
	if scheme, rest, ok := strings.Cut(o.location, "://"); ok {
		host, path, _ := strings.Cut(rest, "/")
		o.location = scheme + "://" + strings.ToLower(host) + "/" + path
	}
	if string(body) == "400 Bad Request" { // from net/http: the proxy has forwarded a malformed request, as nginx does with $uri
		o.server = "any"
	}
	if o.server != "" || o.status == http.StatusOK {
		o.body = string(body)
	}
	return o
}
