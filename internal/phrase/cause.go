package phrase

import (
	"context"
	"encoding/json"
	"errors"
	"io"
	"net/url"
	"os"
	"strings"
)

var causes = strings.NewReplacer(context.DeadlineExceeded.Error(), "timed out", os.ErrDeadlineExceeded.Error(), "timed out",
	context.Canceled.Error(), "interrupted", "net/http: HTTP/1.x transport connection broken: ", "")

// Cause returns the text of an error for operators, without Go's terms for timeouts and cancellation.
func Cause(err error) string { return causes.Replace(err.Error()) }

// reworded is an error with another text.
type reworded struct {
	text string
	err  error
}

func (e reworded) Error() string { return e.text }
func (e reworded) Unwrap() error { return e.err }

// RequestError describes why an HTTP request got no valid response, without the terms of Go's packages. The result wraps err.
func RequestError(err error) error {
	cause := err
	if u, ok := errors.AsType[*url.Error](err); ok {
		cause = u.Err
	}
	_, notJSON := errors.AsType[*json.SyntaxError](err)
	switch {
	case errors.Is(err, io.EOF), errors.Is(err, io.ErrUnexpectedEOF):
		return reworded{"the server has closed the connection", err}
	case notJSON:
		return reworded{"it is not JSON; check the address", err}
	default:
		return reworded{Cause(cause), err}
	}
}
