package client_test

import (
	"errors"
	"fmt"
	"io"
	"net/http"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/drover-lb/drover/client"
	"github.com/drover-lb/drover/internal/testutil/nettest"
)

// The tests of the director's API use this package with a real director.

func TestFewDependencies(t *testing.T) {
	const want = "phrase problem admin identifier transform encoding internal utf8internal runes unicode textfile certfile apiconn client"
	out, err := exec.CommandContext(t.Context(), "go", "list", "-deps", "-f", "{{if not .Standard}}{{.Name}}{{end}}", ".").CombinedOutput()
	if got := strings.Join(strings.Fields(string(out)), " "); err != nil || got != want {
		t.Errorf("got %s, %v; want only our own packages, and the Unicode decoder of golang.org/x/text", got, err)
	}
}

func TestOutcomeOnSocket(t *testing.T) {
	for response, unknown := range map[string]bool{
		"":                                      true,
		`{"error": "x"}`:                        true,
		`{"error": "x", "outcome": "unknown"}`:  true,
		`{"error": "x", "outcome": "not made"}`: false,
	} {
		socket := filepath.Join(t.TempDir(), "s")
		c, err := client.New(client.Config{Directors: []string{socket}})
		if err != nil {
			t.Fatal(err)
		}
		if _, err := c.Drain(t.Context(), "", "web1", client.Options{}); err == nil || errors.Is(err, client.ErrOutcomeUnknown) {
			t.Errorf("without a director: %v", err)
		}
		nettest.ServeHTTP(t, socket, http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
			if response == "" {
				panic(http.ErrAbortHandler)
			}
			w.WriteHeader(http.StatusServiceUnavailable)
			_, _ = io.WriteString(w, response)
		}))
		if _, err := c.Drain(t.Context(), "", "web1", client.Options{}); err == nil || errors.Is(err, client.ErrOutcomeUnknown) != unknown {
			t.Errorf("%q: %v", response, err)
		}
		c.Close()
	}
}

func TestOutcomesOfVerification(t *testing.T) {
	for entry, want := range map[string]error{
		`"version": "1.2", "outcome": "kept"`:         nil,
		`"version": "1.2", "outcome": "restored"`:     client.ErrUndone,
		`"version": "1.2", "outcome": "not_restored"`: client.ErrOutcomeUnknown,
		`"version": "1.1", "outcome": "kept"`:         client.ErrOutcomeUnknown,
	} {
		socket := filepath.Join(t.TempDir(), "s")
		nettest.ServeHTTP(t, socket, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			fmt.Fprint(w, map[string]string{
				"/v1/daemon":        `{"operations": ["getVerifications"]}`,
				"/v1/spec":          `{"version": "1.2", "verification": {"version": "1.2", "outcome": "verifying"}}`,
				"/v1/verifications": "[{" + entry + "}]",
			}[r.URL.Path])
		}))
		c, err := client.New(client.Config{Directors: []string{socket}})
		if err != nil {
			t.Fatal(err)
		}
		if result, err := c.ApplyAndVerify(t.Context(), nil, time.Second, client.Options{}); result == nil || !errors.Is(err, want) {
			t.Errorf("%s: got %+v, %v; want %v", entry, result, err, want)
		}
	}
}

func TestChangesSendAllowOutage(t *testing.T) {
	socket := filepath.Join(t.TempDir(), "s")
	nettest.ServeHTTP(t, socket, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if body, _ := io.ReadAll(r.Body); !strings.Contains(string(body), `"allow_outage":true`) {
			t.Errorf("%s: got %s", r.URL.Path, body)
		}
		fmt.Fprint(w, "{}")
	}))
	c, err := client.New(client.Config{Directors: []string{socket}})
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	o := client.Options{AllowOutage: true}
	_, applyErr := c.Apply(t.Context(), nil, o)
	_, rollbackErr := c.Rollback(t.Context(), "", o)
	_, drainErr := c.Drain(t.Context(), "", "web1", o)
	if err := errors.Join(applyErr, rollbackErr, drainErr); err != nil {
		t.Error(err)
	}
}
