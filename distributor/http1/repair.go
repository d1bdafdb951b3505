package http1

import "bytes"

// Repair rewrites the response header at the beginning of b to conform to the standard, where its meaning is unambiguous. It appends the
// new header to dst and returns the size of the old one, or 0 if it is incomplete. Parse still decides whether the result is valid. If last
// is true, the connection must not be reused.
//
//   - lines may end with LF only, and may be folded (RFC 9112, sections 2.2 and 5.2)
//   - whitespace before a colon is removed (RFC 9112, section 5.1), and control characters in values are replaced with spaces (RFC 9110, section 5.5)
//   - lines without a colon or with an invalid name are removed
//   - repeated equal Content-Length values are merged, and removed if there is a Transfer-Encoding (RFC 9112, section 6.3)
func Repair(dst, b []byte) (head []byte, size int, last bool) {
	begin, coded, length := len(dst), false, []byte(nil)
	const (
		kept    = iota
		left    // removed
		framing // a line that must not be folded
	)
	before := framing
	for at := 0; ; {
		end := bytes.IndexByte(b[at:], '\n')
		if end < 0 {
			return dst[:begin], 0, false
		}
		line := bytes.TrimSuffix(b[at:at+end], []byte{'\r'})
		first := at == 0
		at += end + 1
		switch {
		case first:
			dst = append(appendClean(dst, line), "\r\n"...)
			continue
		case len(line) == 0:
			if length != nil && !coded {
				dst = append(append(append(dst, "Content-Length: "...), length...), "\r\n"...)
			}
			return append(dst, "\r\n"...), at, length != nil && coded
		case line[0] == ' ' || line[0] == '\t':
			switch before {
			case kept:
				dst = append(appendClean(append(dst[:len(dst)-2], ' '), bytes.TrimSpace(line)), "\r\n"...)
			case framing:
				dst = append(append(dst, line...), "\r\n"...) // remains invalid
			}
			continue
		}
		name, value, found := bytes.Cut(line, []byte{':'})
		name, value = bytes.TrimRight(name, " \t"), bytes.TrimSpace(value)
		if !found || len(name) == 0 || span(name, 0, tokenByte) < len(name) || underscored(name) {
			before = left
			continue
		}
		k, _ := kindOf(name)
		if before = framing; k == other {
			before = kept
		}
		switch k {
		case contentLength:
			if n, ok := sameLength(value); ok && (length == nil || bytes.Equal(length, n)) {
				length = n
				continue
			}
		case transferEncoding:
			coded = true
		default:
		}
		dst = append(append(dst, name...), ": "...)
		dst = append(appendClean(dst, value), "\r\n"...)
	}
}

// sameLength returns the value of a list whose elements are all equal.
func sameLength(list []byte) ([]byte, bool) {
	first, rest, several := bytes.Cut(list, []byte{','})
	first = bytes.TrimSpace(first)
	for several {
		var next []byte
		if next, rest, several = bytes.Cut(rest, []byte{','}); !bytes.Equal(bytes.TrimSpace(next), first) {
			return nil, false
		}
	}
	return first, true
}

// appendClean appends text and replaces control characters with spaces.
func appendClean(dst, text []byte) []byte {
	for _, c := range text {
		if classes[c]&valueByte == 0 {
			c = ' '
		}
		dst = append(dst, c)
	}
	return dst
}

// Clean returns a field value in which spaces replace control characters. It returns value itself if that has none.
func Clean(value []byte) []byte {
	if valueSpan(value, 0) == len(value) {
		return value
	}
	return appendClean(nil, value)
}
