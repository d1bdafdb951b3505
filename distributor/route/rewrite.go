package route

import (
	"bytes"
	"regexp"
	"strings"

	"github.com/drover-lb/drover/internal/conf/distconf"
)

// AppendTarget appends the request target for the servers of the route. Call Match first. It reports whether a prefix was stripped. It
// fails if a rewrite results in an invalid path, or in one in which any server could find dot segments, because such a path could leave its
// intended directory.
func (r *Request) AppendTarget(dst []byte, to *distconf.Route) (_ []byte, stripped, ok bool) {
	if !to.ChangesPath() || len(r.path) == 0 || r.path[0] != '/' {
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

func (r *Request) appendRewritten(dst []byte, x *distconf.Rewrite) ([]byte, bool) {
	begin := len(dst)
	dst = r.appendParts(dst, x.To)
	path, _, _ := bytes.Cut(dst[begin:], []byte{'?'})
	if !r.staysInside(path) {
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

// staysInside reports whether a rewritten path is valid, and has no dot segments in any interpretation.
func (r *Request) staysInside(path []byte) bool {
	if class := classify(path); class != special {
		return class == plain
	}
	var ok bool
	r.parameter, _, ok = decode(r.parameter[:0], path, true)
	return ok && !hasDots(r.parameter)
}

// captured is a match of a regular expression in the path of a request.
type captured struct {
	raw    []byte // as received, but without dot segments
	path   []byte // decoded, and without parameters
	groups []int  // see [regexp.Regexp.FindSubmatchIndex]
	by     int    // index of the regular expression
}

// capture finds the first regular expression that matches the path. The path is percent-decoded, as for conditions, and has no dot
// segments.
func (r *Request) capture(expressions []*regexp.Regexp) bool {
	c := &r.captured
	c.raw, c.path = r.path, r.path
	if classify(r.path) != plain {
		if hasDots(c.raw) { // Match accepts only these literal ones
			c.raw = resolve(nil, c.raw)
		}
		c.path, _, _ = decode(nil, c.raw, false)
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

// appendParts appends a path or a URL. Capture groups in its path keep the bytes that the client has sent.
func (r *Request) appendParts(dst []byte, parts []distconf.Part) []byte {
	begin := len(dst)
	for i := range parts {
		if parts[i].Of != distconf.OfText && bytes.IndexByte(dst[begin:], '?') >= 0 {
			dst = r.appendToQuery(dst, parts[i])
			continue
		}
		if parts[i].Of != distconf.OfGroup {
			dst = r.AppendPart(dst, &parts[i])
			continue
		}
		raw := r.captured.rawGroup(&parts[i])
		if !r.captured.endsSegment(parts[i+1:]) { // what follows must not become a part of the last parameter
			last := bytes.LastIndexByte(raw, '/') + 1
			if n := bytes.IndexByte(raw[last:], ';'); n >= 0 {
				raw = raw[:last+n]
			}
		}
		dst = append(dst, raw...)
	}
	return dst
}

// appendToQuery appends a part of the request to the value of a query parameter, where it can neither end that value nor add another.
func (r *Request) appendToQuery(dst []byte, p distconf.Part) []byte {
	if p.Of == distconf.OfGroup || p.Of == distconf.OfQueryGroup {
		return r.appendGroup(dst, &p)
	}
	// The escapes of a path remain. Those of a query must survive the decoding of the value, or %26 would become a separator.
	separators := "&+;#"
	if p.Of == distconf.OfQuery {
		separators += "%"
	}
	for _, c := range r.AppendPart(nil, &p) {
		if strings.IndexByte(separators, c) < 0 {
			dst = append(dst, c)
			continue
		}
		dst = appendEscaped(dst, c)
	}
	return dst
}

// endsSegment reports whether the remaining parts add nothing to the current segment of a path.
func (c *captured) endsSegment(rest []distconf.Part) bool {
	for i := range rest {
		var text []byte
		switch p := &rest[i]; p.Of {
		case distconf.OfQuery:
		case distconf.OfText:
			text = []byte(p.Text)
		case distconf.OfGroup:
			text = c.rawGroup(p)
		default:
			return false
		}
		if len(text) > 0 {
			return text[0] == '/' || text[0] == '?' || text[0] == '#'
		}
	}
	return true
}

// rawGroup returns the received bytes of a capture group, with the parameters of its segments.
func (c *captured) rawGroup(p *distconf.Part) []byte {
	n := (*p.Groups)[c.by]
	from, to := c.groups[2*n], c.groups[2*n+1]
	if from < 0 {
		return nil // an optional group without a match
	}
	begin, end := c.rawOffset(from), c.rawOffset(to)
	if from > 0 && c.path[from-1] == '/' { // an empty segment can have parameters, too
		begin = c.rawOffset(from-1) + 1
	}
	return c.raw[begin:end]
}

// rawOffset returns the index in raw of the byte with index n in path.
func (c *captured) rawOffset(n int) int {
	if len(c.raw) == len(c.path) {
		return n
	}
	parameter := false
	for i := 0; i < len(c.raw); i++ {
		b := c.raw[i]
		parameter = b == ';' || parameter && b != '/'
		if parameter {
			continue
		}
		if n == 0 {
			return i
		}
		n--
		if b == '%' {
			i += 2
		}
	}
	return len(c.raw)
}

// appendGroup appends the decoded text of a capture group, percent-encoded again.
func (r *Request) appendGroup(dst []byte, p *distconf.Part) []byte {
	c := &r.captured
	n := (*p.Groups)[c.by]
	if c.groups[2*n] < 0 {
		return dst // an optional group without a match
	}
	return escape(dst, c.path[c.groups[2*n]:c.groups[2*n+1]])
}

const plainInValue = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789-._~/:@!$'()*,"

// escape percent-encodes all characters with a special meaning in the value of a query parameter.
func escape(dst, text []byte) []byte {
	for _, c := range text {
		if c == encodedSlash {
			c = '/'
		} else if strings.IndexByte(plainInValue, c) >= 0 {
			dst = append(dst, c)
			continue
		}
		dst = appendEscaped(dst, c)
	}
	return dst
}

func appendEscaped(dst []byte, c byte) []byte {
	const digits = "0123456789ABCDEF"
	return append(dst, '%', digits[c>>4], digits[c&15])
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
