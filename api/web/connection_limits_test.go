package web

import (
	"context"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/netip"
	"testing"
	"time"

	"github.com/drover-lb/drover/internal/conf/httpconf"
	"github.com/drover-lb/drover/internal/testutil/nettest"
)

// from returns a client with its own address.
func from(t *testing.T, addr string) *http.Client {
	d := &net.Dialer{LocalAddr: &net.TCPAddr{IP: net.ParseIP(addr)}, Timeout: 20 * time.Second}
	tr := &http.Transport{DialContext: d.DialContext}
	t.Cleanup(tr.CloseIdleConnections)
	return &http.Client{Transport: tr, Timeout: 20 * time.Second}
}

func TestSlowRequestsOfOneClient(t *testing.T) {
	a := nettest.Free(t)
	run(t, site(Options{}), httpconf.Options{Written: true, Listen: []netip.AddrPort{a}})
	for range maxPerClient + 50 {
		c, err := net.DialTimeout("tcp", a.String(), 20*time.Second)
		if err != nil {
			t.Fatal(err)
		}
		defer c.Close()
		fmt.Fprintf(c, "POST /change HTTP/1.1\r\nHost: localhost\r\nContent-Length: 1000\r\n\r\n{")
	}
	for _, addr := range []string{"127.0.0.1", "127.0.0.2"} {
		res, err := from(t, addr).Get("http://" + a.String() + "/metrics")
		if err != nil {
			t.Errorf("%s gets no metrics: %v", addr, err)
			continue
		}
		res.Body.Close()
	}
}

func TestStreamsOfOneClient(t *testing.T) {
	a := nettest.Free(t)
	run(t, site(Options{}), httpconf.Options{Written: true, Listen: []netip.AddrPort{a}})
	ctx, stop := context.WithCancel(t.Context())
	defer stop()
	live := func(c *http.Client) int {
		r, err := http.NewRequestWithContext(ctx, "GET", "http://"+a.String()+"/live", nil)
		if err != nil {
			t.Fatal(err)
		}
		res, err := c.Do(r)
		if err != nil {
			t.Fatal(err)
		}
		if res.StatusCode != http.StatusOK {
			_, _ = io.Copy(io.Discard, res.Body)
			res.Body.Close()
		}
		return res.StatusCode
	}
	first := from(t, "127.0.0.1")
	for i := range maxViewersEach {
		if got := live(first); got != 200 {
			t.Fatalf("page %d: status %d", i+1, got)
		}
	}
	if got := live(first); got != 503 {
		t.Errorf("one page too many: status %d", got)
	}
	if got := live(from(t, "127.0.0.2")); got != 200 {
		t.Errorf("another client: status %d", got)
	}
}

func TestClientOf(t *testing.T) {
	for remote, want := range map[string]string{
		"192.0.2.1:80": "192.0.2.1/32", "[::ffff:192.0.2.1]:80": "192.0.2.1/32", "[2001:db8:1:2:3::4]:80": "2001:db8:1:2::/64", "[fe80::1%eth0]:80": "fe80::/64", "": "invalid Prefix",
	} {
		if got := clientOf(remote).String(); got != want {
			t.Errorf("%q: %s, want %s", remote, got, want)
		}
	}
}
