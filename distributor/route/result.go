package route

import (
	"bytes"
	"slices"

	"github.com/cespare/xxhash/v2"

	"github.com/drover-lb/drover/internal/conf/distconf"
)

// Key returns the hash of the request attribute that the pool balances by. ok is false if the request lacks that cookie or header, or
// if its value is empty. The key of a connection is its client. Call Match first.
func (r *Request) Key(h *distconf.Hash) (key uint64, ok bool) {
	var value []byte
	switch {
	case h.By == distconf.ByClient, len(r.Method) == 0:
		return hashAddr(r.Client, 0), true
	case h.By == distconf.ByPath:
		return xxhash.Sum64(r.path), true
	case h.By == distconf.ByCookie:
		value, _ = r.Cookie(h.Name, 0)
	default:
		value, _ = r.Fields.Field(h.Name, 0)
	}
	return xxhash.Sum64(value), len(value) > 0
}

// AppendLocation appends the value of the Location field to dst. Call Match first. It fails if the location needs the host and the request
// has none, as in HTTP/1.0.
func (r *Request) AppendLocation(dst []byte, to *distconf.Redirect) ([]byte, bool) {
	begin := len(dst)
	if to.Regexps != nil && !r.capture(to.Regexps) {
		return dst, false
	}
	if len(r.host) == 0 && slices.ContainsFunc(to.Location, func(p distconf.Part) bool { return p.Of == distconf.OfHost }) {
		return dst, false
	}
	dst = r.appendParts(dst, to.Location)
	if to.Regexps != nil {
		for beginsWithHost(dst[begin:]) {
			dst = append(dst[:begin+1], dst[begin+2:]...)
		}
	}
	return dst, true
}

// beginsWithHost reports whether a browser would take the first segment of a path for another host. It reads a backslash as a slash.
func beginsWithHost(path []byte) bool {
	return bytes.HasPrefix(path, []byte("//")) || bytes.HasPrefix(path, []byte(`/\`))
}

// AppendPart appends a text or an attribute of the request to dst. Call Match first. It omits parts that this package does not know.
func (r *Request) AppendPart(dst []byte, p *distconf.Part) []byte {
	switch p.Of {
	case distconf.OfHost:
		if bytes.IndexByte(r.host, ':') >= 0 {
			return append(append(append(dst, '['), r.host...), ']')
		}
		return append(dst, r.host...)
	case distconf.OfPath:
		if len(r.path) == 0 || r.path[0] != '/' {
			return append(dst, '/') // OPTIONS *
		}
		return append(dst, r.path...)
	case distconf.OfQuery:
		if len(r.query) > 0 {
			return append(append(dst, '?'), r.query...)
		}
	case distconf.OfMethod:
		return append(dst, r.Method...)
	case distconf.OfClient:
		if r.Client.IsValid() {
			return r.Client.AppendTo(dst)
		}
		return append(dst, "unknown"...)
	case distconf.OfText:
		return append(dst, p.Text...)
	case distconf.OfHeader:
		if r.Fields != nil {
			value, _ := r.Fields.Field(p.Text, 0)
			return append(dst, value...)
		}
	case distconf.OfGroup, distconf.OfQueryGroup:
		return r.appendGroup(dst, p)
	case distconf.OfScheme, distconf.OfPort, distconf.OfUser, distconf.OfCertificateSubject, distconf.OfCertificateIssuer, distconf.OfCertificateSerial,
		distconf.OfCertificateFingerprint, distconf.OfCertificateVerify: // inserted by the proxy
	}
	return dst
}
