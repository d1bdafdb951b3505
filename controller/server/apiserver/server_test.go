package apiserver

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/drover-lb/drover/api"
	"github.com/drover-lb/drover/internal/admin"
)

func request(h http.Handler, method, target, content string) (status int, answer string) {
	w := httptest.NewRecorder()
	h.ServeHTTP(w, httptest.NewRequest(method, target, strings.NewReader(content)))
	return w.Code, strings.TrimSuffix(w.Body.String(), "\n")
}

// eventTexts returns the number, kind and text of each event.
func eventTexts(list []admin.Event) string {
	var out []string
	for _, e := range list {
		out = append(out, fmt.Sprintf("%d %s %s", e.Seq, e.Kind, e.Text))
	}
	return strings.Join(out, ", ")
}

// endless is a request without an end. It counts the bytes read.
type endless struct {
	begin, more string
	read        int
}

func (e *endless) Read(p []byte) (int, error) {
	n := copy(p, e.begin)
	e.begin = e.begin[n:]
	for n+len(e.more) <= len(p) {
		n += copy(p[n:], e.more)
	}
	e.read += n
	return n, nil
}

// A specification is rejected as soon as it exceeds the limit, however long the request is, and with any JSON escapes.
//
//test:heavy
func TestSpecificationTooLong(t *testing.T) {
	const tooLong = "413 the specification exceeds the limit of 8 MiB (8388608 bytes)"
	ask := func(content io.Reader) (admin.Change, string) {
		ch, err := decodeChange(httptest.NewRequest("PUT", "/v1/spec", content))
		var e *admin.Error
		if errors.As(err, &e) {
			return ch, fmt.Sprintf("%d %s", e.Status, e.Text)
		}
		return ch, fmt.Sprint(err)
	}
	for _, more := range []string{"x", `- \n`} {
		e := &endless{begin: `{"content": "`, more: more}
		if _, got := ask(e); got != tooLong || e.read > len(more)*(api.MaxSpec+1<<20) {
			t.Errorf("%s: %s, after %d bytes", more, got, e.read)
		}
	}
	const some = "#ä- \n"
	for size, want := range map[int]string{api.MaxSpec: "<nil>", api.MaxSpec + 1: tooLong} {
		content := strings.Repeat(some, size/len(some)) + strings.Repeat("#", size%len(some))
		var b bytes.Buffer
		if err := json.NewEncoder(&b).Encode(admin.Change{Content: content, Who: "me"}); err != nil {
			t.Fatal(err)
		}
		if ch, got := ask(&b); got != want || got == "<nil>" && (ch.Content != content || ch.Who != "me") {
			t.Errorf("%d bytes: %s", size, got)
		}
	}
}

// An invalid request is rejected before other nodes are queried.
func TestHandlerRejects(t *testing.T) {
	d := joined(t, t.TempDir(), `director: {interface: lo}
cluster: {name: d1, key_file: key, groups: [blue, green], voters: [{name: d1, address: 10.0.0.1}, {name: d2, address: 10.0.0.2}, {name: w, address: 10.0.0.3, director: false}]}
vips: []
services: []
`)
	d.events.Add(slog.LevelInfo, "a", "one")
	h := d.HandlerWithoutPage(prometheus.NewRegistry())
	file := "VIPs and services are defined in this director's own file: edit " + d.Config + ", "
	for _, tc := range []struct {
		method, target, content string
		status                  int
		want                    string
	}{
		{"GET", "/v1/events?after=x", "", 400, "after: "},
		{"GET", "/v1/events?after=-1", "", 400, "after: "},
		{"GET", "/v1/events?wait=soon", "", 400, `wait ("soon") must be between 0s and 20s`},
		{"GET", "/v1/events?wait=-1s", "", 400, `wait ("-1s") must be between 0s and 20s`},
		{"GET", "/v1/events?wait=21s", "", 400, `wait ("21s") must be between 0s and 20s`},
		{"POST", "/v1/handover", "{", 400, "invalid request body: "},
		{"POST", "/v1/handover", `{"group": "red"}`, 404, `there is no group "red": the groups are blue, green`},
		{"POST", "/v1/handover", `{"group": "blue", "to": "w"}`, 404, `"w" is not a director of this cluster: the directors are d1, d2`},
		{"POST", "/v1/maintenance", `{"on": "yes"}`, 400, "invalid request body: "},
		{"POST", "/v1/keys", `{"op": "steal"}`, 400, `"steal" is not one of: list, add, use, remove`},
		{"PUT", "/v1/spec", "x", 400, "invalid request body: "},
		{"PUT", "/v1/spec", "{}", 422, file},
		{"GET", "/v1/history", "", 422, file},
		{"GET", "/v1/history/1.1", "", 422, file},
		{"POST", "/v1/history/1.1/rollback", "{}", 422, file},
	} {
		status, got := request(h, tc.method, tc.target, tc.content)
		var e admin.Error
		if err := json.Unmarshal([]byte(got), &e); err != nil || status != tc.status || !strings.HasPrefix(e.Text, tc.want) {
			t.Errorf("%s %s %s: %d %s, want %d %s", tc.method, tc.target, tc.content, status, got, tc.status, tc.want)
		}
	}
	for target, want := range map[string]string{"/v1/events": "1 a one", "/v1/events?after=1": "", "/v1/events?after=0&wait=20s": "1 a one"} {
		status, got := request(h, "GET", target, "")
		var list []admin.Event
		if err := json.Unmarshal([]byte(got), &list); err != nil || status != 200 || eventTexts(list) != want || list == nil {
			t.Errorf("%s: %d %s", target, status, got)
		}
	}
	for _, target := range []string{"/v1/handover", "/v1/maintenance", "/v1/keys", "/v2/x"} {
		if status, _ := request(h, "GET", target, ""); status != 405 && status != 404 {
			t.Errorf("GET %s: %d", target, status)
		}
	}
}
