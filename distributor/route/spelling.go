package route

import (
	"bytes"
	"regexp"
	"regexp/syntax"
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/drover-lb/drover/internal/conf/distconf"
)

// Many servers take several decoded paths for the same: Express, ASP.NET and the file systems of Windows and macOS ignore the case, most
// frameworks a final slash, and Windows the dots, spaces and stream names at the end of a segment. Some decode a path twice, or remove its
// parameters after decoding. Routing keeps such paths apart, but guards compare their canonical spellings.

// variable marks the bytes that [appendCanonical] may change wherever they are.
var variable = func() (v [256]bool) {
	for c := range v {
		v[c] = c <= ' ' || c >= utf8.RuneSelf || unicode.IsUpper(rune(c))
	}
	v['%'], v[';'], v[':'], v['\\'] = true, true, true, true
	return v
}()

// isCanonical reports whether a decoded path is certainly its own canonical spelling, and has no final slash other than the root.
func isCanonical(path []byte) bool {
	var previous byte
	for _, c := range path {
		if variable[c] || (c == '/' && previous == '.') {
			return false
		}
		previous = c
	}
	return previous != '.' && (previous != '/' || len(path) == 1)
}

// appendCanonical appends the canonical spelling of a decoded path to dst. It keeps a final slash. climbs is true if a segment
// has turned out to be "..".
func appendCanonical(dst, path []byte) (_ []byte, climbs bool) {
	root, up := len(dst), false
	begin := root // of the current segment, with its slash
	for len(path) > 0 {
		c, size := utf8.DecodeRune(path)
		if len(path) > 2 && c == '%' && unhex(path[1])|unhex(path[2]) < 16 {
			c, size = rune(unhex(path[1])<<4|unhex(path[2])), 3
		}
		path = path[size:]
		if c == '/' || c == '\\' || c == encodedSlash {
			dst, up = endSegment(dst, root, begin)
			dst, climbs = bytes.TrimSuffix(dst, []byte("/")), climbs || up
			begin, c = len(dst), '/'
		}
		dst = utf8.AppendRune(dst, foldCase(c))
	}
	dst, up = endSegment(dst, root, begin)
	return dst, climbs || up
}

func foldCase(c rune) rune { return unicode.ToLower(unicode.ToUpper(c)) }

// endSegment removes what servers ignore from the last segment of dst, which has its slash at begin. The path starts at root.
// If that leaves "..", it also removes the previous segment, and up is true.
func endSegment(dst []byte, root, begin int) (_ []byte, up bool) {
	segment, _, _ := bytes.Cut(dst[begin:], []byte(";"))
	if name, _, stream := bytes.Cut(segment, []byte(":$")); stream { // such as ::$DATA
		segment = bytes.TrimSuffix(name, []byte(":"))
	}
	blank := func(c rune) bool { return c <= ' ' || unicode.IsSpace(c) }
	if string(bytes.TrimRightFunc(segment, blank)) == "/.." {
		return append(dst[:root+max(bytes.LastIndexByte(dst[root:begin], '/'), 0)], '/'), true
	}
	return dst[:begin+len(bytes.TrimRightFunc(segment, func(c rune) bool { return c == '.' || blank(c) }))], false
}

// canonicalPaths returns the conditions that match the canonical spellings of what paths match, and whether they differ from paths.
func canonicalPaths(paths []distconf.Path) (out []distconf.Path, differ bool) {
	for _, p := range paths {
		if p.Match == distconf.Regexp {
			folded := foldLiterals(p.Regexp)
			differ = differ || folded != p.Regexp
			p.Regexp = folded
		} else {
			canonical, _ := appendCanonical(nil, []byte(p.Value))
			value := string(canonical)
			if p.Match == distconf.Prefix || value != "/" {
				value = strings.TrimSuffix(value, "/")
			}
			differ = differ || value != p.Value
			p.Value = value
		}
		out = append(out, p)
	}
	return out, differ
}

// foldLiterals returns e with its literal text in lower case, or e itself if that changes nothing. Classes stay: a rule against [A-Z] is
// not meant for all paths.
func foldLiterals(e *regexp.Regexp) *regexp.Regexp {
	tree, err := syntax.Parse(e.String(), syntax.Perl)
	if err != nil {
		return e
	}
	changed := false
	var fold func(*syntax.Regexp)
	fold = func(re *syntax.Regexp) {
		for i := 0; re.Op == syntax.OpLiteral && re.Flags&syntax.FoldCase == 0 && i < len(re.Rune); i++ {
			changed = changed || foldCase(re.Rune[i]) != re.Rune[i]
			re.Rune[i] = foldCase(re.Rune[i])
		}
		for _, sub := range re.Sub {
			fold(sub)
		}
	}
	fold(tree)
	if !changed {
		return e
	}
	if folded, err := regexp.Compile(tree.String()); err == nil {
		return folded
	}
	return e
}
