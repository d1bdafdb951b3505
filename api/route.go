package api

import (
	"context"
	"encoding/json"
	"net/url"
	"reflect"
	"strings"
)

// Operation identifies a route.
type Operation struct {
	ID      string // operationId, from which generators name their functions; it must not change
	Pattern string // of [net/http.ServeMux], with a method
}

// Route is an operation without a request body. A daemon serves it and a command calls it, so the compiler checks that both use Out.
type Route[Out any] struct{ Operation }

// RouteWithBody is an operation whose request has the body In.
type RouteWithBody[In, Out any] struct{ Operation }

// Parameter is the value of a wildcard in the pattern of a route, or otherwise of a query parameter.
type Parameter struct{ name, value string }

// With returns a parameter. A query omits it if its value is "".
func With(name, value string) Parameter { return Parameter{name, value} }

// WithoutTables omits the fields that grow with the real servers from the state of a director or its cluster.
var WithoutTables = With("tables", "false")

// Call sends a request; see [Client.Do] for its errors. If Out is a pointer, the result is never nil.
func (r Route[Out]) Call(ctx context.Context, c *Client, parameters ...Parameter) (Out, error) {
	return call[Out](ctx, c, r.Operation, nil, parameters)
}

// Call is like [Route.Call], with a body.
func (r RouteWithBody[In, Out]) Call(ctx context.Context, c *Client, in In, parameters ...Parameter) (Out, error) {
	return call[Out](ctx, c, r.Operation, in, parameters)
}

// Raw returns the route with an undecoded response, for output that must include the fields of later releases.
func (r Route[Out]) Raw() Route[json.RawMessage] { return Route[json.RawMessage](r) }

func call[Out any](ctx context.Context, c *Client, op Operation, in any, parameters []Parameter) (out Out, err error) {
	var target any = &out
	if t := reflect.TypeFor[Out](); t.Kind() == reflect.Pointer {
		target = reflect.New(t.Elem()).Interface()
		out = target.(Out)
	}
	method, _, _ := strings.Cut(op.Pattern, " ")
	err = c.Do(ctx, method, op.Path(parameters...), in, target)
	return out, err
}

// Path returns the path and the query of a request.
func (op Operation) Path(parameters ...Parameter) string {
	_, path, _ := strings.Cut(op.Pattern, " ")
	query := make(url.Values)
	for _, p := range parameters {
		if wildcard := "{" + p.name + "}"; strings.Contains(path, wildcard) {
			path = strings.Replace(path, wildcard, url.PathEscape(p.value), 1)
		} else if p.value != "" {
			query.Set(p.name, p.value)
		}
	}
	if len(query) == 0 {
		return path
	}
	return path + "?" + query.Encode()
}
