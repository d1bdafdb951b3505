package route

import (
	"bytes"
	"regexp"

	"github.com/drover-lb/drover/distributor/config"
)

// AppendTarget appends the request target for the servers of the route. Call Match first. It reports whether a prefix was stripped. It
// fails if a rewrite results in a path with dot segments, because such a path could leave its intended directory.
func (r *Request) AppendTarget(dst []byte, to *config.Route) (_ []byte, stripped, ok bool) {
	if to.StripPrefix == "" && to.AddPrefix == "" && to.Rewrites == nil || len(r.path) == 0 || r.path[0] != '/' {
		return append(dst, r.Target...), false, true
	}
	for i := range to.Rewrites {
		if x := &to.Rewrites[i]; len(x.Regexps) == 0 || r.capture(x.Regexps) {
			dst, ok = r.appendRewritten(dst, x)
			return dst, false, ok
		}
	}
	path := r.path
	if hasDots(path) { // servers would resolve them after the change, and /../x could leave the added prefix
		path = resolve(nil, path)
	}
	if to.StripPrefix != "" {
		path, stripped = cutPrefix(path, to.StripPrefix)
	}
	dst = append(dst, to.AddPrefix...)
	if len(path) == 0 && to.AddPrefix == "" {
		path = root
	}
	dst = append(dst, path...)
	if len(r.query) > 0 {
		dst = append(append(dst, '?'), r.query...)
	}
	return dst, stripped, true
}

func (r *Request) appendRewritten(dst []byte, x *config.Rewrite) ([]byte, bool) {
	begin := len(dst)
	for i := range x.To {
		dst = r.AppendPart(dst, &x.To[i])
	}
	path, _, _ := bytes.Cut(dst[begin:], []byte{'?'})
	if hasDots(path) {
		return dst[:begin], false
	}
	if len(r.query) > 0 && !x.OwnQuery {
		between := byte('?')
		if x.HasQuery {
			between = '&'
		}
		dst = append(append(dst, between), r.query...)
	}
	return dst, true
}

// captured is a match of a regular expression in the path of a request.
type captured struct {
	path   []byte // decoded path
	groups []int  // see [regexp.Regexp.FindSubmatchIndex]
	by     int    // index of the regular expression
}

// capture finds the first regular expression that matches the path. The path is percent-decoded, as for conditions, and has no dot
// segments.
func (r *Request) capture(expressions []*regexp.Regexp) bool {
	c := &r.captured
	if c.path = r.path; classify(r.path) != plain {
		c.path, _, _ = decode(nil, r.path, false)
		if hasDots(c.path) {
			c.path = resolve(nil, c.path)
		}
	}
	for i, e := range expressions {
		if !r.meter.allows(len(c.path)) {
			return false
		}
		if c.groups = e.FindSubmatchIndex(c.path); c.groups != nil {
			c.by = i
			return true
		}
	}
	return false
}

// appendGroup appends the text of a capture group, percent-encoded.
func (r *Request) appendGroup(dst []byte, p *config.Part) []byte {
	c := &r.captured
	n := (*p.Groups)[c.by]
	if c.groups[2*n] < 0 {
		return dst // an optional group without a match
	}
	return escape(dst, c.path[c.groups[2*n]:c.groups[2*n+1]], p.Of == config.OfQueryGroup)
}

// escape percent-encodes all characters with a special meaning in a path, or in the value of a query parameter.
func escape(dst, text []byte, query bool) []byte {
	const digits = "0123456789ABCDEF"
	for _, c := range text {
		if c == encodedSlash {
			c = '/'
		} else if 'a' <= c && c <= 'z' || 'A' <= c && c <= 'Z' || '0' <= c && c <= '9' || bytes.IndexByte([]byte("-._~/:@!$'()*,"), c) >= 0 ||
			!query && bytes.IndexByte([]byte("&+="), c) >= 0 {
			dst = append(dst, c)
			continue
		}
		dst = append(dst, '%', digits[c>>4], digits[c&15])
	}
	return dst
}

// cutPrefix removes a prefix of whole segments from a path that may be percent-encoded, as for conditions.
func cutPrefix(path []byte, prefix string) ([]byte, bool) {
	i := 0
	for j := range len(prefix) {
		if i >= len(path) {
			return path, false
		}
		c, n := path[i], 1
		if c == '%' && i+2 < len(path) {
			c, n = unhex(path[i+1])<<4|unhex(path[i+2]), 3
		}
		if c != prefix[j] {
			return path, false
		}
		i += n
	}
	if i < len(path) && path[i] != '/' {
		return path, false
	}
	return path[i:], true
}
