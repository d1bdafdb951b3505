package routes

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/drover-lb/drover/api"
	"github.com/drover-lb/drover/internal/admin"
	"github.com/drover-lb/drover/internal/admin/apiconn"
)

func request(h http.Handler, method, target, content string) (status int, response string) {
	w := httptest.NewRecorder()
	h.ServeHTTP(w, httptest.NewRequest(method, target, strings.NewReader(content)))
	return w.Code, strings.TrimSuffix(w.Body.String(), "\n")
}

func TestRespond(t *testing.T) {
	for _, tc := range []struct {
		err    error
		status int
	}{
		{admin.Refuse(http.StatusConflict, "version %d is in force", 7), 409},
		{fmt.Errorf("not done: %w", admin.Refuse(http.StatusNotFound, "no such group")), 404},
		{errors.Join(errors.New("first"), admin.Refuse(http.StatusServiceUnavailable, "second")), 503},
		{errors.New("plain"), 500},
		{&admin.Error{Text: "without a status"}, 500},
		// The status from another director may be invalid, for which the HTTP library would panic.
		{&admin.Error{Status: 7, Text: "x"}, 500},
		{&admin.Error{Status: -1, Text: "x"}, 500},
		{&admin.Error{Status: 200, Text: "x"}, 500},
		{&admin.Error{Status: 100000, Text: "x"}, 500},
	} {
		status, got := request(respond(func(context.Context, *http.Request) (any, error) { return nil, tc.err }), "GET", "/", "")
		want, _ := json.Marshal(admin.Error{Text: tc.err.Error()})
		if status != tc.status || got != string(want) {
			t.Errorf("%v: %d %s, want %d %s", tc.err, status, got, tc.status, want)
		}
	}
	on := respond(func(context.Context, *http.Request) (any, error) { return api.Maintenance{On: true}, nil })
	if status, got := request(on, "GET", "/", ""); status != 200 || got != `{"on":true}` {
		t.Errorf("%d %s", status, got)
	}
}

func TestRespondTimeout(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		status, got := request(respond(func(ctx context.Context, _ *http.Request) (any, error) {
			<-ctx.Done()
			return nil, context.Cause(ctx)
		}), "GET", "/", "")
		if status != 500 || got != `{"error":"the daemon took too long"}` {
			t.Errorf("%d %s", status, got)
		}
	})
}

func TestDecodeBody(t *testing.T) {
	for _, tc := range []struct {
		content io.Reader
		want    string
	}{
		{strings.NewReader(`{"on": true}`), ""},
		{strings.NewReader(""), "400 invalid request body: unexpected end of JSON input"},
		{strings.NewReader(`{"on": 3}`), "400 invalid request body: json: "},
		{strings.NewReader(`{"on": true} x`), "400 invalid request body: invalid character"},
		{strings.NewReader("\ufeff{\"on\": true}"), ""},
		{strings.NewReader("{\"what\": \"gr\xfcn\"}"), "400 the request body is not valid JSON: line 1: is not UTF-8: save the file as UTF-8"},
		{strings.NewReader("{\"on\": true}\n\x00\x00"), "400 the request body is not valid JSON: line 2: has a zero byte"},
		{strings.NewReader("\xff\xfe{\x00}\x00\n"), "400 the request body is not valid JSON: line 1: has half a character of UTF-16"},
		{strings.NewReader(strings.Repeat(" ", apiconn.MaxBody-12) + `{"on": true}`), ""},
		{strings.NewReader(strings.Repeat(" ", apiconn.MaxBody-11) + `{"on": true}`),
			fmt.Sprintf("413 the request body exceeds the limit of %d bytes", apiconn.MaxBody)},
	} {
		var m api.Maintenance
		err := DecodeBody(httptest.NewRequest("POST", "/", tc.content), &m)
		got := ""
		var e *admin.Error
		if errors.As(err, &e) {
			got = fmt.Sprintf("%d %s", e.Status, e.Text)
		}
		if (err != nil) != (tc.want != "") || !strings.HasPrefix(got, tc.want) || m.On != (tc.want == "") {
			t.Errorf("got %v (%s), %+v; want %s", err, got, m, tc.want)
		}
	}
}

func TestWriteJSON(t *testing.T) {
	w := httptest.NewRecorder()
	WriteJSON(w, http.StatusOK, map[string]int{"a": 1})
	if w.Body.String() != "{\"a\":1}\n" || w.Header().Get("Content-Type") != "application/json" {
		t.Errorf("got %q, %v", w.Body, w.Header())
	}
}
