// Package compare sends the same requests to two HTTP proxies and finds the differences between their responses.
package compare

import (
	"bytes"
	"context"
	"crypto/sha256"
	"crypto/tls"
	"fmt"
	"io"
	"net"
	"net/http"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/drover-lb/drover/internal/phrase"
)

// Options configures a comparison.
type Options struct {
	Old, New string      // address or host name, with an optional port, to connect to for all URLs
	Header   http.Header // of each request
	Ignore   []string    // header fields that may differ
	Timeout  time.Duration
	Parallel int // concurrent requests
}

// Difference is a difference that some requests have in common.
type Difference struct {
	What     string   `json:"what"` // status, body, error, or the name of a header field
	Old      string   `json:"old"`
	New      string   `json:"new"`
	Requests []string `json:"requests"`
}

// Result is the result of a comparison.
type Result struct {
	Requests    int          `json:"requests"`
	Different   int          `json:"different"` // requests with at least one difference
	Differences []Difference `json:"differences"`
}

// connection has header fields that depend on the connection or the time, not on the content.
var connectionFields = []string{"Connection", "Keep-Alive", "Transfer-Encoding", "Date", "Content-Length"}

// maxBody limits how much of a body is compared, in bytes.
const maxBody = 64 << 20

// Run compares the responses to each request. It sends a request to the old proxy, to the new one, and again to the old one. Differences between
// the two responses of the old proxy, such as times and tokens, are ignored.
func Run(ctx context.Context, o Options, list []Request) Result {
	old, fresh := newClient(o.Old), newClient(o.New)
	defer old.CloseIdleConnections()
	defer fresh.CloseIdleConnections()
	found := make([][]Difference, len(list))
	next := make(chan int)
	var wait sync.WaitGroup
	for range max(1, o.Parallel) {
		wait.Go(func() {
			for i := range next {
				a, b, again := o.fetch(ctx, old, list[i]), o.fetch(ctx, fresh, list[i]), o.fetch(ctx, old, list[i])
				found[i] = o.differences(a, b, again)
			}
		})
	}
	for i := range list {
		if ctx.Err() != nil {
			list = list[:i]
			break
		}
		next <- i
	}
	close(next)
	wait.Wait()
	return collect(list, found)
}

// collect groups equal differences, and sorts them by the number of requests, highest first.
func collect(list []Request, found [][]Difference) Result {
	out := Result{Requests: len(list)}
	index := map[[3]string]int{}
	for i, r := range list {
		if len(found[i]) > 0 {
			out.Different++
		}
		for _, d := range found[i] {
			key := [3]string{d.What, d.Old, d.New}
			at, known := index[key]
			if !known {
				at = len(out.Differences)
				index[key] = at
				out.Differences = append(out.Differences, d)
			}
			out.Differences[at].Requests = append(out.Differences[at].Requests, r.String())
		}
	}
	slices.SortStableFunc(out.Differences, func(a, b Difference) int { return len(b.Requests) - len(a.Requests) })
	return out
}

// newClient returns a client that connects to one address, whatever host a URL has.
func newClient(address string) *http.Client {
	dialer := &net.Dialer{Timeout: 10 * time.Second}
	host, own, err := net.SplitHostPort(address)
	if err != nil {
		host, own = strings.Trim(address, "[]"), ""
	}
	return &http.Client{
		CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse },
		Transport: &http.Transport{
			DialContext: func(ctx context.Context, network, to string) (net.Conn, error) {
				port := own
				if port == "" {
					_, port, _ = net.SplitHostPort(to)
				}
				return dialer.DialContext(ctx, network, net.JoinHostPort(host, port))
			},
			// The new proxy may have a test certificate, and the connections use addresses, not names.
			TLSClientConfig:    &tls.Config{InsecureSkipVerify: true},
			DisableCompression: true, MaxIdleConnsPerHost: 16,
		},
	}
}

// response has the properties that are compared.
type response struct {
	err    string
	status int
	header http.Header
	size   int64
	sum    [sha256.Size]byte
	begin  []byte
}

func (o *Options) fetch(ctx context.Context, c *http.Client, q Request) response {
	ctx, cancel := context.WithTimeout(ctx, o.Timeout)
	defer cancel()
	r, err := http.NewRequestWithContext(ctx, q.Method, q.URL, nil)
	if err != nil {
		return response{err: err.Error()}
	}
	r.Header = o.Header.Clone()
	if r.Header == nil {
		r.Header = http.Header{}
	}
	if r.Header.Get("User-Agent") == "" {
		r.Header.Set("User-Agent", "drover-compare")
	}
	if h := r.Header.Get("Host"); h != "" {
		r.Host = h
		r.Header.Del("Host")
	}
	res, err := c.Do(r)
	if err != nil {
		return response{err: phrase.RequestError(err).Error()}
	}
	defer res.Body.Close() //nolint:errcheck // read only
	out := response{status: res.StatusCode, header: res.Header}
	if to, err := res.Location(); err == nil { // it may be relative
		out.header.Set("Location", to.String())
	}
	sum, begin := sha256.New(), &bytes.Buffer{}
	out.size, err = io.Copy(io.MultiWriter(sum, &limited{begin, 64 << 10}), io.LimitReader(res.Body, maxBody))
	if err != nil {
		out.err = "the body is truncated: " + phrase.RequestError(err).Error()
	}
	out.begin = begin.Bytes()
	sum.Sum(out.sum[:0])
	return out
}

// limited keeps the beginning of the data that is written.
type limited struct {
	to   *bytes.Buffer
	left int
}

func (l *limited) Write(b []byte) (int, error) {
	n := min(len(b), l.left)
	l.to.Write(b[:n])
	l.left -= n
	return len(b), nil
}

// differences compares the responses of the old and the new proxy. again is a second response of the old one.
func (o *Options) differences(old, fresh, again response) (out []Difference) {
	if old.err != "" || fresh.err != "" {
		if old.err != fresh.err {
			out = append(out, Difference{What: "error", Old: old.err, New: fresh.err})
		}
		return out
	}
	if old.status != fresh.status && old.status == again.status {
		out = append(out, Difference{What: "status", Old: fmt.Sprint(old.status), New: fmt.Sprint(fresh.status)})
	}
	redirect := old.status/100 == 3 && fresh.status/100 == 3 // browsers do not show the body of a redirect
	names := map[string]bool{}
	for _, h := range []http.Header{old.header, fresh.header} {
		for n := range h {
			names[n] = true
		}
	}
	for n := range names {
		if slices.Contains(connectionFields, n) || redirect && n == "Content-Type" || slices.ContainsFunc(o.Ignore, func(i string) bool { return strings.EqualFold(i, n) }) {
			continue
		}
		a, b := strings.Join(old.header[n], ", "), strings.Join(fresh.header[n], ", ")
		if a == b || a != strings.Join(again.header[n], ", ") && b != "" {
			continue
		}
		out = append(out, Difference{What: n, Old: a, New: b})
	}
	slices.SortFunc(out, func(a, b Difference) int { return strings.Compare(strings.ToUpper(a.What), strings.ToUpper(b.What)) })
	if !redirect && old.sum != fresh.sum && old.sum == again.sum {
		out = append(out, body(old, fresh))
	}
	return out
}

// body describes the first line in which two bodies differ.
func body(old, fresh response) Difference {
	a, b := bytes.Split(old.begin, []byte("\n")), bytes.Split(fresh.begin, []byte("\n"))
	for i := range max(len(a), len(b)) {
		var x, y []byte
		if i < len(a) {
			x = a[i]
		}
		if i < len(b) {
			y = b[i]
		}
		if !bytes.Equal(x, y) {
			return Difference{What: "body", Old: fmt.Sprintf("line %d: %s", i+1, short(x)), New: fmt.Sprintf("line %d: %s", i+1, short(y))}
		}
	}
	return Difference{What: "body", Old: fmt.Sprintf("%d bytes", old.size), New: fmt.Sprintf("%d bytes, different after the first %d", fresh.size, len(old.begin))}
}

func short(b []byte) string {
	b = bytes.TrimSuffix(b, []byte("\r"))
	if len(b) > 100 {
		return string(b[:100]) + "..."
	}
	return string(b)
}
