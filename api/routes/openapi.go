package routes

import (
	"context"
	"encoding/json"
	"errors"
	"maps"
	"net/http"
	"reflect"
	"regexp"
	"slices"
	"strings"

	"github.com/drover-lb/drover/api"
	"github.com/drover-lb/drover/internal/access"
	"github.com/drover-lb/drover/internal/admin"
	"github.com/drover-lb/drover/internal/daemon/process"
)

// object is a JSON object.
type object = map[string]any

// Info describes an API as a whole.
type Info struct {
	Kind   string // such as [admin.Director]
	Daemon string // for people
	Socket string // its default path
	// SocketOnly is set if the daemon has no TLS listener.
	SocketOnly bool
	// Encodings has, for each type with its own MarshalJSON method, a type with the same encoding, or the type itself if the method only
	// fills in fields.
	Encodings map[reflect.Type]reflect.Type
}

const errorDoc = "The request has failed. 400: it is invalid. 401: the token or certificate is unknown. " +
	"403: the role does not permit it. " +
	"404: it refers to something that does not exist. 409: the specification has another version. 412: the change violates min_servers. " +
	"413: it is too large. 422: the daemon cannot do this in its configuration. 429: the user has too many requests. " +
	`503: the daemon cannot do this now. Repeat a change only if the status is 4xx or the outcome is "not made".`

var pathParameter = regexp.MustCompile(`\{(\w+)\}`)

// pathParameters has the descriptions of the parameters in patterns.
var pathParameters = map[string]string{
	"name":    "The name of a source that the specification declares.",
	"version": "A version as listed in the history.",
}

// WithDocument returns t with the routes that describe it: the list of its operations, and its OpenAPI document.
func (t Table) WithDocument(info Info) Table {
	serve := func(w http.ResponseWriter, _ *http.Request) {
		doc, err := t.OpenAPI(info)
		if err != nil {
			WriteJSON(w, http.StatusInternalServerError, admin.Error{Text: err.Error()})
			return
		}
		w.Header().Set("Content-Type", "application/json")
		_, _ = w.Write(doc)
	}
	describe := func(context.Context) (*admin.Daemon, error) {
		out := &admin.Daemon{Kind: info.Kind, Version: process.Version()}
		for i := range t {
			out.Operations = append(out.Operations, t[i].operations()...)
		}
		slices.Sort(out.Operations)
		return out, nil
	}
	all := Viewers.With(access.Deployer, access.Previewer, access.SourceWriter, access.Banner)
	t = slices.Concat(t, Table{{
		Roles: all, Handler: WithoutBody(api.GetDaemon, describe),
		Doc: "Get the kind of this daemon, and its operations",
	}, {
		Roles: all, Handler: Typed(api.GetOpenAPI, http.HandlerFunc(serve)),
		Doc: "Get this document",
	}})
	if info.SocketOnly {
		for i := range t {
			t[i].Roles = SocketOnly
		}
	}
	return t
}

// OpenAPI returns the OpenAPI 3.1 document of the table. The schemas are derived from the Go types of the handlers.
func (t Table) OpenAPI(info Info) ([]byte, error) {
	s := newSchemas(info.Encodings)
	paths := make(map[string]object)
	for i := range t {
		method, path, _ := strings.Cut(t[i].Pattern, " ")
		if paths[path] == nil {
			paths[path] = object{}
		}
		paths[path][strings.ToLower(method)] = t[i].operation(s)
	}
	failure := object{"description": errorDoc, "content": jsonContent(s.of(reflect.TypeFor[admin.Error]()))}
	about := "The API of a " + info.Daemon + ". Its socket, " + info.Socket + ", serves every route without credentials. "
	components := object{"schemas": s.named, "responses": object{"Error": failure}}
	doc := object{"openapi": "3.1.0", "paths": paths, "components": components}
	if !info.SocketOnly {
		about += "The addresses of `http: tls` in its file serve each route to the roles in `x-roles`. "
		doc["servers"] = []object{{"url": "https://{host}:{port}",
			"variables": object{"host": object{"default": "localhost"}, "port": object{"default": "9443"}}}}
		doc["security"] = []object{{"token": []string{}}, {"certificate": []string{}}}
		components["securitySchemes"] = object{
			"token":       object{"type": "http", "scheme": "bearer", "description": "A token from `drover token`."},
			"certificate": object{"type": "mutualTLS", "description": "A client certificate whose common name is in the users file."},
		}
	}
	doc["info"] = object{"title": "Drover " + info.Daemon, "version": "1", "description": about + "Later versions may add routes and fields."}
	text, err := json.MarshalIndent(doc, "", " ")
	return append(text, '\n'), errors.Join(err, s.err, t.Validate())
}

func (route *Route) operation(s *schemas) object {
	summary, details, _ := strings.Cut(route.Doc, "\n")
	who := "Only on the socket."
	if len(route.Roles) > 0 {
		who = "Roles: " + route.Roles.join(", ") + "."
	}
	op := object{
		"operationId": route.ID, "summary": summary, "description": strings.TrimSpace(details + " " + who), "x-roles": route.Roles,
		"responses": object{
			"200":     object{"description": "Success.", "content": jsonContent(s.of(route.Handler.Out))},
			"default": object{"$ref": "#/components/responses/Error"},
		},
	}
	var parameters []object
	for _, m := range pathParameter.FindAllStringSubmatch(route.Pattern, -1) {
		parameters = append(parameters, object{"name": m[1], "in": "path", "required": true, "description": pathParameters[m[1]],
			"schema": object{"type": "string"}})
	}
	for _, name := range slices.Sorted(maps.Keys(route.Query)) {
		parameters = append(parameters, object{"name": name, "in": "query", "description": route.Query[name],
			"required": slices.Contains(route.Required, name), "schema": object{"type": "string"}})
	}
	if parameters != nil {
		op["parameters"] = parameters
	}
	if route.In != nil {
		op["requestBody"] = object{"required": true, "content": jsonContent(s.ofRequest(route.Handler.In))}
	}
	return op
}

func jsonContent(schema object) object { return object{"application/json": object{"schema": schema}} }
