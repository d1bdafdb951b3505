package routes

import (
	"encoding/json"
	"net/http"
	"net/http/httptest"
	"reflect"
	"strings"
	"testing"

	"github.com/drover-lb/drover/api"
	"github.com/drover-lb/drover/internal/access"
)

// A route without roles is refused even to admins, and so is a request without a user.
func TestDenyByDefault(t *testing.T) {
	handler := func(name string) Handler {
		route := api.Route[string]{Operation: api.Operation{ID: name, Pattern: "GET /v1/" + name}}
		return Typed(route, http.HandlerFunc(func(http.ResponseWriter, *http.Request) { t.Error("the handler was called") }))
	}
	table := Table{
		{Doc: "New", Handler: handler("new")},
		{Doc: "Open", Roles: Viewers, Handler: handler("open")},
	}
	if table.Validate() == nil {
		t.Error("the table is valid")
	}
	for path, u := range map[string]*access.User{"/v1/new": {Name: "a", Role: access.Admin}, "/v1/open": nil} {
		w, r := httptest.NewRecorder(), httptest.NewRequestWithContext(access.NewContext(t.Context(), u), "GET", path, nil)
		table.ForUsers().ServeHTTP(w, r)
		if w.Code != http.StatusForbidden && w.Code != http.StatusUnauthorized {
			t.Errorf("%s: %d", path, w.Code)
		}
	}
}

func TestSchemaOfRequest(t *testing.T) {
	type described struct {
		Op     string `json:"op" doc:"The operation." enum:"a,b" required:"true"`
		Weight int    `json:"weight" doc:"The weight." range:"1..9"`
	}
	s := newSchemas(nil)
	s.ofRequest(reflect.TypeFor[described]())
	got, err := json.Marshal(s.named)
	for _, want := range []string{`"required":["op"]`, `"enum":["a","b"]`, `"maximum":9,"minimum":1`} {
		if err != nil || s.err != nil || !strings.Contains(string(got), want) {
			t.Errorf("%s lacks %s: %v, %v", got, want, err, s.err)
		}
	}
	s.ofRequest(reflect.TypeFor[struct{ Bare string }]())
	if s.err == nil {
		t.Error("a field without a description is accepted")
	}
}

func TestAdviceForTheRoutesOfDirectors(t *testing.T) {
	w := httptest.NewRecorder()
	Table{}.ForUsers().ServeHTTP(w, httptest.NewRequestWithContext(t.Context(), http.MethodGet, "/v1/history", nil))
	if w.Code != http.StatusNotFound || !strings.Contains(w.Body.String(), "edit the file of a standalone distributor") {
		t.Errorf("status %d: %s", w.Code, w.Body)
	}
}
