package apiserver

import (
	"io"
	"net/http"

	"github.com/drover-lb/drover/api"
	"github.com/drover-lb/drover/api/apisocket"
	"github.com/drover-lb/drover/api/routes"
	"github.com/drover-lb/drover/internal/access"
	"github.com/drover-lb/drover/internal/admin"
)

var errLongSpec = admin.Refuse(http.StatusRequestEntityTooLarge, "the specification exceeds the limit of %d MiB (%d bytes)",
	api.MaxSpec>>20, api.MaxSpec)

// maxMetadata limits the size of a change without its specification, in bytes.
const maxMetadata = 64 << 10

// decodeChange decodes a change. It stops reading as soon as the specification exceeds the limit.
func decodeChange(r *http.Request) (ch admin.Change, err error) {
	r.Body = struct {
		io.Reader
		io.Closer
	}{&textLimiter{from: r.Body, left: api.MaxSpec + maxMetadata}, r.Body}
	var body struct {
		admin.Change
		IfVersion *string `json:"if_version"`
	}
	err = routes.DecodeBody(r, &body)
	ch = body.Change
	switch {
	case err != nil:
	case len(ch.Content) > api.MaxSpec:
		err = errLongSpec
	case ch.VerifySeconds != 0 && r.URL.Path != "/v1/spec":
		err = admin.Refuse(http.StatusBadRequest, "verify_seconds only applies to PUT /v1/spec")
	case body.IfVersion != nil && *body.IfVersion == "":
		err = admin.Refuse(http.StatusBadRequest, "if_version is empty: write a version, %q if there is none yet, or omit it", admin.NoVersion)
	case body.IfVersion != nil:
		ch.IfVersion = *body.IfVersion
	}
	access.AuditDryRun(r.Context(), ch.DryRun)
	ch.Who, ch.Restores = apisocket.Caller(r.Context(), ch.Who), ""
	return ch, err
}

// textLimiter passes JSON through until its decoded strings may exceed a limit. An escape sequence counts as one byte, because it decodes to at least one.
type textLimiter struct {
	from    io.Reader
	left    int  // bytes
	skip    int  // remaining bytes of the current escape sequence
	escaped bool // after a backslash
}

func (u *textLimiter) Read(p []byte) (int, error) {
	n, err := u.from.Read(p)
	for _, c := range p[:n] {
		switch {
		case u.escaped:
			if u.escaped = false; c == 'u' {
				u.skip = 4
			}
		case u.skip > 0:
			u.skip--
		default:
			u.escaped = c == '\\'
			u.left--
		}
	}
	if u.left < 0 {
		return 0, errLongSpec
	}
	return n, err
}
