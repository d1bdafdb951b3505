package route

import (
	"bytes"
	"slices"

	"github.com/cespare/xxhash/v2"

	"github.com/drover-lb/drover/distributor/config"
)

// Key returns the hash of the request attribute that the pool balances by. Call Match first.
func (r *Request) Key(h *config.Hash) uint64 {
	var value []byte
	ok := false
	if len(r.Method) > 0 {
		switch h.By {
		case config.ByPath:
			value, ok = r.path, true
		case config.ByCookie:
			value, ok = r.Cookie(h.Name, 0)
		case config.ByHeader:
			value, ok = r.Fields.Field(h.Name, 0)
		case config.ByClient:
		}
	}
	if !ok {
		return hashAddr(r.Client, 0)
	}
	return xxhash.Sum64(value)
}

// AppendLocation appends the value of the Location field to dst. Call Match first. It fails if the location needs the host and the request
// has none, as in HTTP/1.0.
func (r *Request) AppendLocation(dst []byte, to *config.Redirect) ([]byte, bool) {
	begin := len(dst)
	if to.Regexps != nil && !r.capture(to.Regexps) {
		return dst, false
	}
	if len(r.host) == 0 && slices.ContainsFunc(to.Location, func(p config.Part) bool { return p.Of == config.OfHost }) {
		return dst, false
	}
	dst = r.appendParts(dst, to.Location)
	if to.Regexps != nil {
		for len(dst) > begin+1 && dst[begin] == '/' && dst[begin+1] == '/' { // the next segment would be interpreted as another host
			dst = append(dst[:begin], dst[begin+1:]...)
		}
	}
	return dst, true
}

// AppendPart appends a text or an attribute of the request to dst. Call Match first. It omits parts that this package does not know.
func (r *Request) AppendPart(dst []byte, p *config.Part) []byte {
	switch p.Of {
	case config.OfHost:
		if bytes.IndexByte(r.host, ':') >= 0 {
			return append(append(append(dst, '['), r.host...), ']')
		}
		return append(dst, r.host...)
	case config.OfPath:
		if len(r.path) == 0 || r.path[0] != '/' {
			return append(dst, '/') // OPTIONS *
		}
		return append(dst, r.path...)
	case config.OfQuery:
		if len(r.query) > 0 {
			return append(append(dst, '?'), r.query...)
		}
	case config.OfMethod:
		return append(dst, r.Method...)
	case config.OfClient:
		if r.Client.IsValid() {
			return r.Client.AppendTo(dst)
		}
		return append(dst, "unknown"...)
	case config.OfText:
		return append(dst, p.Text...)
	case config.OfHeader:
		if r.Fields != nil {
			value, _ := r.Fields.Field(p.Text, 0)
			return append(dst, value...)
		}
	case config.OfGroup, config.OfQueryGroup:
		return r.appendGroup(dst, p)
	case config.OfScheme, config.OfPort, config.OfUser, config.OfCertificateSubject, config.OfCertificateIssuer, config.OfCertificateSerial,
		config.OfCertificateFingerprint, config.OfCertificateVerify: // inserted by the proxy
	}
	return dst
}
