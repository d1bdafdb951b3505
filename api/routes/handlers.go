package routes

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"io"
	"net/http"
	"reflect"
	"time"

	"github.com/drover-lb/drover/api"
	"github.com/drover-lb/drover/internal/access"
	"github.com/drover-lb/drover/internal/admin"
	"github.com/drover-lb/drover/internal/admin/apiconn"
	"github.com/drover-lb/drover/internal/phrase"
	"github.com/drover-lb/drover/internal/textfile"
)

// requestTimeout limits the time that a handler may take.
const requestTimeout = maxEventWait + 10*time.Second

// WithoutBody serves a route with the result of f.
func WithoutBody[Out any](route api.Route[Out], f func(context.Context) (Out, error)) Handler {
	return WithQuery(route, func(ctx context.Context, _ *http.Request) (Out, error) { return f(ctx) })
}

// WithQuery serves a route with the result of f, which reads the parameters of the request.
func WithQuery[Out any](route api.Route[Out], f func(context.Context, *http.Request) (Out, error)) Handler {
	return Typed(route, respond(f))
}

// WithBody decodes the JSON body of a request, and responds with the result of f.
func WithBody[In, Out any](route api.RouteWithBody[In, Out], f func(context.Context, In) (Out, error)) Handler {
	return WithRequest(route, func(ctx context.Context, r *http.Request) (out Out, err error) {
		var in In
		if err := DecodeBody(r, &in); err != nil {
			return out, err
		}
		return f(ctx, in)
	})
}

// WithRequest serves a route with the result of f, which reads the body itself.
func WithRequest[In, Out any](route api.RouteWithBody[In, Out], f func(context.Context, *http.Request) (Out, error)) Handler {
	return Handler{Operation: route.Operation, Handler: respond(f), In: reflect.TypeFor[In](), Out: reflect.TypeFor[Out]()}
}

// Typed serves a route with h, which must write an Out.
func Typed[Out any](route api.Route[Out], h http.Handler) Handler {
	return Handler{Operation: route.Operation, Handler: h, Out: reflect.TypeFor[Out]()}
}

// respond writes the result of f as JSON. f has a time limit.
func respond[Out any](f func(context.Context, *http.Request) (Out, error)) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		ctx, cancel := context.WithTimeoutCause(r.Context(), requestTimeout, errors.New("the daemon took too long"))
		defer cancel()
		out, err := f(ctx, r)
		if err == nil {
			writeResult(w, out)
			return
		}
		body := admin.Error{Status: http.StatusInternalServerError}
		var refused *admin.Error
		if errors.As(err, &refused) && refused.Status/100 >= 4 && refused.Status/100 <= 5 {
			body = *refused
		}
		body.Text = phrase.Cause(err)
		WriteJSON(w, body.Status, body)
	}
}

var errLongBody = admin.Refuse(http.StatusRequestEntityTooLarge, "the request body exceeds the limit of %d bytes", apiconn.MaxBody)

// DecodeBody decodes the JSON body of a request.
func DecodeBody(r *http.Request, out any) error {
	if r.ContentLength > apiconn.MaxBody {
		return errLongBody
	}
	b, err := io.ReadAll(io.LimitReader(r.Body, apiconn.MaxBody+1))
	if long, ok := errors.AsType[*http.MaxBytesError](err); ok {
		return admin.Refuse(http.StatusRequestEntityTooLarge, "the request body exceeds the limit of %d bytes", long.Limit)
	}
	if err != nil {
		return admin.WithNotMade(err)
	}
	if len(b) > apiconn.MaxBody {
		return errLongBody
	}
	b, err = textfile.Decode(b) // encoding/json would replace invalid UTF-8
	if err != nil {
		return admin.Refuse(http.StatusBadRequest, "the request body is not valid JSON: %v", err)
	}
	err = json.Unmarshal(b, out)
	if err == nil && (isStrict(out) || access.FromContext(r.Context()) != nil) {
		strict := json.NewDecoder(bytes.NewReader(b))
		strict.DisallowUnknownFields()
		err = strict.Decode(out)
	}
	if err != nil {
		return admin.Refuse(http.StatusBadRequest, "invalid request body: %v", err)
	}
	return nil
}

// isStrict reports whether unknown fields of a body are rejected on the socket too: a misspelt dry_run or service must not make a change.
// The older routes of a director's socket have always ignored them.
func isStrict(body any) bool {
	switch body.(type) {
	case *admin.ServerDrain, *admin.Revert, *api.DrainRequest, *api.RetryOrders, *api.Shift, *api.BanRequest, *api.UnbanRequest:
		return true
	}
	return false
}

// WriteJSON writes v as the response.
func WriteJSON(w http.ResponseWriter, code int, v any) {
	w.Header().Set("Content-Type", "application/json")
	w.WriteHeader(code)
	_ = json.NewEncoder(w).Encode(AdjustTimes(v)) // the client may have disconnected
}
