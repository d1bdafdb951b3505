package main

import (
	"context"
	"fmt"
	"net/http"
	"net/http/httptest"
	"sync"
	"testing"
	"time"

	"github.com/drover-lb/drover/api/spec"
	"github.com/drover-lb/drover/internal/host/program"
	"github.com/drover-lb/drover/internal/testutil/doccode"
	"github.com/drover-lb/drover/internal/testutil/filetest"
	"github.com/drover-lb/drover/internal/testutil/tooltest"
)

const (
	floatingPage = "../../docs/floating-address.md"
	recipe       = "../../examples/floating-address/move-address"
	labCopy      = "../../examples/testdata/soak/floating-groups/move-address"
)

func TestFloatingAddressPage(t *testing.T) {
	code, err := doccode.Read(floatingPage)
	if err != nil {
		t.Fatal(err)
	}
	files := code.Named("/etc/drover/director.yaml")
	if len(files) != 1 {
		t.Fatalf("%d files", len(files))
	}
	if f, err := spec.Parse("director.yaml", []byte(files[0])); err != nil || len(f.Warnings) > 0 {
		t.Errorf("%v\n%s", err, files[0])
	}
	if filetest.Read(t, labCopy) != filetest.Read(t, recipe) {
		t.Errorf("%s differs from %s", labCopy, recipe)
	}
}

// provider is a mock of a hosting provider's API for one floating IP. Like real ones, it completes an assignment after its response.
type provider struct {
	mu            sync.Mutex // guards what follows
	owner, next   string
	assignments   int
	rejectChanges bool
}

func (p *provider) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	p.mu.Lock()
	defer p.mu.Unlock()
	switch {
	case r.Header.Get("Authorization") != "Bearer token":
		w.WriteHeader(http.StatusUnauthorized)
	case r.Method == http.MethodPost && p.rejectChanges:
		w.WriteHeader(http.StatusLocked)
	case r.Method == http.MethodPost:
		p.next = r.URL.Query().Get("server")
		p.assignments++
	default:
		_, _ = fmt.Fprintf(w, `{"server": %q}`, p.owner)
		if p.next != "" {
			p.owner, p.next = p.next, ""
		}
	}
}

func TestProviderRecipe(t *testing.T) {
	const held, lost = "127.0.0.1", "192.0.2.1" // only the first is on lo
	for name, tc := range map[string]struct {
		api         *provider
		vip, token  string
		fails       bool
		owner       string
		assignments int
	}{
		"moves the address":       {&provider{owner: "other"}, held, "token", false, "self", 1},
		"changes nothing twice":   {&provider{owner: "self"}, held, "token", false, "self", 0},
		"ignores an outdated run": {&provider{owner: "other"}, lost, "token", false, "other", 0},
		"reports a wrong token":   {&provider{owner: "other"}, held, "wrong", true, "other", 0},
		"reports a rejection":     {&provider{owner: "other", rejectChanges: true}, held, "token", true, "other", 0},
	} {
		t.Run(name, func(t *testing.T) {
			for _, tool := range []string{"curl", "jq", "ip"} {
				tooltest.Path(t, tool)
			}
			server := httptest.NewServer(tc.api)
			ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
			defer cancel()
			header := filetest.Temp(t, "header", "Authorization: Bearer "+tc.token+"\n")
			cmd := program.New(ctx, nil, []string{"DROVER_EVENT_VIPS=" + tc.vip},
				"/bin/sh", filetest.Temp(t, "move-address", filetest.Read(t, recipe)), server.URL, "self", "lo", header)
			err := cmd.Run()
			server.Close()
			if (err != nil) != tc.fails || tc.api.owner != tc.owner || tc.api.assignments != tc.assignments {
				t.Errorf("error %v (%s), owner %s after %d assignments", err, cmd.Words(), tc.api.owner, tc.api.assignments)
			}
		})
	}
}
