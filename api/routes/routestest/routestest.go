// Package routestest checks the OpenAPI document of a daemon against its copy in the manual and against real responses.
package routestest

import (
	"bytes"
	"net/http"
	"net/http/httptest"
	"net/url"
	"os"
	"strings"
	"testing"

	"github.com/santhosh-tekuri/jsonschema/v6"

	"github.com/drover-lb/drover/internal/testutil/golden"
)

// Checker sends requests to a daemon, and validates them and their responses against its document.
type Checker struct {
	t        *testing.T
	patterns http.ServeMux // of the document
	compiler *jsonschema.Compiler
	// succeeded has all operations of the document as "METHOD PATH", and whether one has returned 200.
	succeeded map[string]bool
}

// New fetches the document from the handler of a socket, and compares it with the file at path, which -update rewrites.
func New(t *testing.T, h http.Handler, path string) *Checker {
	t.Helper()
	w := httptest.NewRecorder()
	h.ServeHTTP(w, httptest.NewRequest(http.MethodGet, "http://localhost/v1/openapi.json", nil))
	if w.Code != http.StatusOK {
		t.Fatalf("%d %s", w.Code, w.Body)
	}
	if *golden.Update {
		if err := os.WriteFile(path, w.Body.Bytes(), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	if stored, err := os.ReadFile(path); err != nil || !bytes.Equal(stored, w.Body.Bytes()) {
		t.Errorf("%s is outdated (%v): run this test with -update", path, err)
	}
	c := &Checker{t: t, compiler: jsonschema.NewCompiler(), succeeded: make(map[string]bool)}
	doc, _ := c.parse(w.Body.String()).(map[string]any)
	closeObjects(doc)
	c.compiler.AssertFormat()
	if err := c.compiler.AddResource("urn:api", doc); err != nil {
		t.Fatal(err)
	}
	paths, _ := doc["paths"].(map[string]any)
	for path, item := range paths {
		operations, _ := item.(map[string]any)
		for method := range operations {
			pattern := strings.ToUpper(method) + " " + path
			c.succeeded[pattern] = false
			c.patterns.Handle(pattern, h)
		}
	}
	c.Send("GET /v1/openapi.json", "", http.StatusOK)
	return c
}

// closeObjects forbids undocumented fields. The published document allows them, for later versions.
func closeObjects(v any) {
	switch v := v.(type) {
	case []any:
		for _, x := range v {
			closeObjects(x)
		}
	case map[string]any:
		for _, x := range v {
			closeObjects(x)
		}
		if v["type"] == "object" && v["properties"] != nil {
			v["additionalProperties"] = false
		}
	}
}

// Send sends "METHOD TARGET" to the daemon, expects a status, and returns the response.
func (c *Checker) Send(route, body string, status int) string {
	c.t.Helper()
	method, target, _ := strings.Cut(route, " ")
	w, r := httptest.NewRecorder(), httptest.NewRequest(method, "http://localhost"+target, strings.NewReader(body))
	c.patterns.ServeHTTP(w, r)
	if _, known := c.succeeded[r.Pattern]; !known || w.Code != status {
		c.t.Errorf("%s (documented: %v): %d %s, want %d", route, known, w.Code, w.Body, status)
		return w.Body.String()
	}
	if status != http.StatusOK {
		c.validate(route, "/components/responses/Error", w.Body.String())
		return w.Body.String()
	}
	c.succeeded[r.Pattern] = true
	_, path, _ := strings.Cut(r.Pattern, " ")
	operation := "/paths/" + url.PathEscape(strings.ReplaceAll(path, "/", "~1")) + "/" + strings.ToLower(method)
	if body != "" {
		c.validate(route, operation+"/requestBody", body)
	}
	c.validate(route, operation+"/responses/200", w.Body.String())
	return w.Body.String()
}

// Complete fails unless every operation has succeeded, other than those in except.
func (c *Checker) Complete(except ...string) {
	c.t.Helper()
	for _, pattern := range except {
		delete(c.succeeded, pattern)
	}
	for pattern, done := range c.succeeded {
		if !done {
			c.t.Errorf("no successful response of %s was validated", pattern)
		}
	}
}

func (c *Checker) validate(route, pointer, text string) {
	c.t.Helper()
	schema, err := c.compiler.Compile("urn:api#" + pointer + "/content/application~1json/schema")
	if err == nil {
		err = schema.Validate(c.parse(text))
	}
	if err != nil {
		c.t.Errorf("%s: %v", route, err)
	}
}

func (c *Checker) parse(text string) any {
	c.t.Helper()
	v, err := jsonschema.UnmarshalJSON(strings.NewReader(text))
	if err != nil {
		c.t.Fatalf("%v: %.200s", err, text)
	}
	return v
}
