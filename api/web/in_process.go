package web

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"net/http"
)

// maxAnswer is the maximum size of a response within this process, in bytes.
const maxAnswer = 32 << 20

// Within returns a transport that passes requests to a handler in this process.
func Within(h http.Handler) http.RoundTripper { return within{h} }

type within struct{ http.Handler }

// RoundTrip implements [http.RoundTripper].
func (h within) RoundTrip(r *http.Request) (*http.Response, error) {
	in := r.Clone(r.Context())
	in.RequestURI = r.URL.RequestURI()
	if in.Body == nil {
		in.Body = http.NoBody
	}
	defer in.Body.Close()
	w := recorder{header: make(http.Header)}
	h.ServeHTTP(&w, in)
	if w.body.Len() > maxAnswer {
		return nil, fmt.Errorf("%s: the response exceeds the limit of %d bytes", r.URL.Path, maxAnswer)
	}
	w.WriteHeader(http.StatusOK)
	return &http.Response{StatusCode: w.status, Status: fmt.Sprintf("%d %s", w.status, http.StatusText(w.status)), Proto: "HTTP/1.1", ProtoMajor: 1, ProtoMinor: 1,
		Header: w.header, Body: io.NopCloser(&w.body), ContentLength: int64(w.body.Len()), Request: r}, nil
}

func get(ctx context.Context, h http.Handler, path string) (status int, answer []byte, err error) {
	r, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://daemon"+path, nil)
	if err != nil {
		return 0, nil, err
	}
	res, err := Within(h).RoundTrip(r)
	if err != nil {
		return 0, nil, err
	}
	answer, err = io.ReadAll(res.Body)
	return res.StatusCode, answer, err
}

// recorder stores a response.
type recorder struct {
	header http.Header
	status int
	body   bytes.Buffer
}

// Header implements [http.ResponseWriter].
func (w *recorder) Header() http.Header { return w.header }

// WriteHeader implements [http.ResponseWriter].
func (w *recorder) WriteHeader(status int) {
	if w.status == 0 {
		w.status = status
	}
}

// Write implements [http.ResponseWriter].
func (w *recorder) Write(b []byte) (int, error) {
	w.WriteHeader(http.StatusOK)
	if w.body.Len() > maxAnswer {
		return len(b), nil
	}
	return w.body.Write(b)
}
