package compare

import (
	"bufio"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"regexp"
	"strings"

	"github.com/drover-lb/drover/internal/textfile"
)

// Request is sent to both proxies.
type Request struct{ Method, URL string }

func (r Request) String() string { return r.Method + " " + r.URL }

// Requests has the requests from a text.
type Requests struct {
	List    []Request
	Skipped int // lines of an access log with methods that can change something, and lines without a request
}

// logged matches the request in a line of an access log, such as "GET /path HTTP/1.1" in quotes, also if the line starts with the host.
var logged = regexp.MustCompile(`^(?:(\S+?)(?::\d+)? )?\S+ \S+ \S+ \[[^\]]*\] "([A-Z]+) (\S+)(?: HTTP/[\d.]+)?"`)

// Read parses requests: one URL per line, with an optional method, or an access log in common, combined or JSON format. Paths are relative to base,
// which may be nil. Each request is included once, up to limit.
func Read(r io.Reader, base *url.URL, limit int) (*Requests, error) {
	out := &Requests{}
	seen := map[Request]bool{}
	lines := bufio.NewScanner(textfile.NewReader(r))
	lines.Buffer(nil, 1<<20)
	for n := 1; lines.Scan() && len(out.List) < limit; n++ {
		text := strings.TrimSpace(strings.TrimPrefix(lines.Text(), "\ufeff"))
		if text == "" || text[0] == '#' {
			continue
		}
		method, target, host, log := line(text)
		if log && method != http.MethodGet && method != http.MethodHead {
			out.Skipped++
			continue
		}
		u, err := Resolve(target, host, base)
		if err != nil {
			return nil, fmt.Errorf("line %d: %w", n, err)
		}
		if q := (Request{method, u}); !seen[q] {
			seen[q] = true
			out.List = append(out.List, q)
		}
	}
	return out, lines.Err()
}

// line splits a line into method, target and host. log means that it belongs to an access log.
func line(text string) (method, target, host string, log bool) {
	if text[0] == '{' {
		var l struct{ Method, Host, Path, Target, URI, URL, Request string }
		if json.Unmarshal([]byte(text), &l) != nil {
			return "", "", "", true
		}
		for _, t := range []string{l.Target, l.URI, l.URL, l.Path} {
			if t != "" {
				return l.Method, t, l.Host, true
			}
		}
		method, rest, _ := strings.Cut(l.Request, " ")
		target, _, _ := strings.Cut(rest, " ")
		return method, target, l.Host, true
	}
	if m := logged.FindStringSubmatch(text); m != nil {
		return m[2], m[3], m[1], true
	}
	if method, rest, ok := strings.Cut(text, " "); ok && method == strings.ToUpper(method) && !strings.Contains(method, "/") {
		return method, strings.TrimSpace(rest), "", false
	}
	return http.MethodGet, text, "", false
}

// Resolve returns the URL of a target. A target without a host is resolved against base, or against host if that is set.
func Resolve(target, host string, base *url.URL) (string, error) {
	u, err := url.Parse(target)
	if err != nil {
		return "", fmt.Errorf("%q is not a URL", target)
	}
	if u.Host == "" {
		if base == nil {
			return "", fmt.Errorf("%q has no host: write https://www.example.com%s, or name the site with --url", target, target)
		}
		b := *base
		if host != "" {
			b.Host = host
		}
		return strings.TrimSuffix(b.Scheme+"://"+b.Host, "/") + "/" + strings.TrimPrefix(target, "/"), nil
	}
	if u.Scheme != "http" && u.Scheme != "https" {
		return "", fmt.Errorf("%q must begin with http:// or https://", target)
	}
	return target, nil
}
