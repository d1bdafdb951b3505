package apisocket

import (
	"context"
	"io"
	"log/slog"
	"net"
	"net/http"
	"os"
	"os/user"
	"strings"
	"testing"
)

// The kernel reports the user of the client, regardless of the name in the request.
func TestCaller(t *testing.T) {
	path := t.TempDir() + "/s"
	ctx, stop := context.WithCancel(t.Context())
	done := make(chan struct{})
	run := ServeSocket(ctx, path, slog.New(slog.DiscardHandler), http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		io.WriteString(w, Caller(r.Context(), r.FormValue("who")))
	}))
	go func() {
		defer close(done)
		run()
	}()
	defer func() {
		stop()
		<-done
	}()
	c := &http.Client{Transport: &http.Transport{DialContext: func(context.Context, string, string) (net.Conn, error) { return net.Dial("unix", path) }}}
	defer c.CloseIdleConnections()
	me, err := user.Current()
	if err != nil {
		t.Fatal(err)
	}
	if id, err := os.ReadFile("/proc/self/loginuid"); err == nil && me.Uid == "0" { // as after sudo
		if login, err := user.LookupId(strings.TrimSpace(string(id))); err == nil {
			me = login
		}
	}
	host, _ := os.Hostname()
	for claimed, want := range map[string]string{
		me.Username + "@laptop": me.Username + "@laptop",
		"mallory@d1":            me.Username + "@" + host + " (as mallory@d1)",
		"":                      me.Username + "@" + host,
	} {
		res, err := c.Get("http://director/?who=" + claimed)
		if err != nil {
			t.Fatal(err)
		}
		b, _ := io.ReadAll(res.Body)
		res.Body.Close()
		if string(b) != want {
			t.Errorf("%q: got %q, want %q", claimed, b, want)
		}
	}
	if got := Caller(t.Context(), "otto@192.0.2.1"); got != "otto@192.0.2.1" {
		t.Errorf("from the page: %q", got)
	}
}
