package message

import "bytes"

// Flags describe where a field comes from and where it may go.
type Flags uint8

const (
	// Hop marks a field that only applies to the connection on which it arrived (RFC 9110, section 7.6.1). It can be read, but is not
	// forwarded.
	Hop Flags = 1 << iota
	// Hidden marks a field that its sender is not entitled to. It is neither found nor forwarded.
	Hidden
	// Sensitive marks a field that must never enter a compression table (RFC 7541, section 6.2.3).
	Sensitive
	// Added marks a field that the distributor has added.
	Added
)

// Field is a header or trailer field.
type Field struct {
	Name, Value []byte // Value has no surrounding white space
	// Line is the field as an HTTP/1 peer sent it, if it has other white space than one space after the colon. Otherwise it is empty.
	Line  []byte
	Flags Flags
}

// Forwarded reports whether the field is sent to the next peer.
func (f *Field) Forwarded() bool { return f.Flags&(Hop|Hidden) == 0 }

// Is reports whether the field has this name. Upper and lower case are ignored.
func (f *Field) Is(name string) bool { return len(f.Name) == len(name) && equalFold(f.Name, name) }

// Header is a list of fields, in the order of their arrival.
type Header struct{ Fields []Field }

// Add appends a field. It does not copy name and value.
func (h *Header) Add(name, value []byte, flags Flags) {
	f := h.Extend()
	f.Name, f.Value, f.Line, f.Flags = name, value, nil, flags
}

// Extend appends a field that the caller must set completely, which is faster than copying one.
func (h *Header) Extend() *Field {
	n := len(h.Fields)
	if n == cap(h.Fields) {
		h.Fields = append(h.Fields, Field{})
	}
	h.Fields = h.Fields[:n+1]
	return &h.Fields[n]
}

// AddLines appends fields with the flag Added from lines that [AppendLine] has built. It does not copy them.
func (h *Header) AddLines(lines []byte) {
	for len(lines) > 0 {
		colon, end := bytes.IndexByte(lines, ':'), bytes.IndexByte(lines, '\n')
		h.Add(lines[:colon], TrimSpace(lines[colon+1:end-1]), Added)
		lines = lines[end+1:]
	}
}

// AppendLine appends a field as a line, the form in which the configuration and the distributor store the fields that they add.
func AppendLine[N, V string | []byte](b []byte, name N, value V) []byte {
	b = append(b, name...)
	b = append(b, ':', ' ')
	b = append(b, value...)
	return append(b, '\r', '\n')
}

// Field returns the value of the n-th field (from 0) with this name that is not hidden. Upper and lower case are ignored.
func (h *Header) Field(name string, n int) ([]byte, bool) {
	for i := range h.Fields {
		if f := &h.Fields[i]; f.Is(name) && f.Flags&Hidden == 0 {
			if n == 0 {
				return f.Value, true
			}
			n--
		}
	}
	return nil, false
}

// Get returns the value of the first field with this name, or nil.
func (h *Header) Get(name string) []byte {
	v, _ := h.Field(name, 0)
	return v
}

// Has reports whether there is a field with this name.
func (h *Header) Has(name string) bool {
	_, ok := h.Field(name, 0)
	return ok
}

// Lists reports whether a field with this name has an element in its comma-separated list. Upper and lower case are ignored.
func (h *Header) Lists(name, element string) bool {
	for i := range h.Fields {
		if f := &h.Fields[i]; f.Is(name) && f.Flags&Hidden == 0 {
			for item := range bytes.SplitSeq(f.Value, []byte{','}) {
				if item = TrimSpace(item); len(item) == len(element) && equalFold(item, element) {
					return true
				}
			}
		}
	}
	return false
}

// Remove removes all fields with this name. Upper and lower case are ignored.
func (h *Header) Remove(name string) { h.RemoveFunc(func(f *Field) bool { return f.Is(name) }) }

// RemoveFunc removes all fields for which remove returns true.
func (h *Header) RemoveFunc(remove func(*Field) bool) {
	n := 0
	for i := range h.Fields {
		if remove(&h.Fields[i]) {
			continue
		}
		if n != i {
			h.Fields[n] = h.Fields[i]
		}
		n++
	}
	h.Fields = h.Fields[:n]
}

// Size returns the size of the forwarded fields as HTTP/2 counts it (RFC 9113, section 6.5.2), and the largest field size.
func (h *Header) Size() (total, largest int) {
	for i := range h.Fields {
		if f := &h.Fields[i]; f.Forwarded() {
			n := len(f.Name) + len(f.Value) + 32
			total, largest = total+n, max(largest, n)
		}
	}
	return total, largest
}

// TrimSpace removes spaces and tabs around a value.
func TrimSpace(b []byte) []byte {
	for len(b) > 0 && (b[0] == ' ' || b[0] == '\t') {
		b = b[1:]
	}
	for len(b) > 0 && (b[len(b)-1] == ' ' || b[len(b)-1] == '\t') {
		b = b[:len(b)-1]
	}
	return b
}

// Alike reports whether an application could take two field names for the same. CGI variables, and the frameworks that follow them, ignore
// upper and lower case, and replace hyphens, dots or all other punctuation with underscores (RFC 3875, section 4.1.18).
func Alike(name []byte, other string) bool {
	if len(name) != len(other) {
		return false
	}
	for i, c := range name {
		if variable[c] != variable[other[i]] {
			return false
		}
	}
	return true
}

// Matches reports whether a field name matches a pattern in lower case, in which * matches any characters.
func Matches(name []byte, pattern string) bool {
	i, j := 0, 0
	star, restart := -1, 0 // the last * in the pattern, and the end of what it matches
	for i < len(name) {
		switch {
		case j < len(pattern) && pattern[j] == '*':
			star, restart = j, i
			j++
		case j < len(pattern) && pattern[j] == lower[name[i]]:
			i, j = i+1, j+1
		case star < 0:
			return false
		default:
			restart++
			i, j = restart, star+1
		}
	}
	for j < len(pattern) && pattern[j] == '*' {
		j++
	}
	return j == len(pattern)
}

// lower maps a byte to lower case, and variable to its form in the name of a CGI variable, also in lower case.
var lower, variable = func() (lower, variable [256]byte) {
	for i := range lower {
		c := byte(i)
		if 'A' <= c && c <= 'Z' {
			c |= 0x20
		}
		lower[i], variable[i] = c, '_'
		if 'a' <= c && c <= 'z' || '0' <= c && c <= '9' {
			variable[i] = c
		}
	}
	return lower, variable
}()

// equalFold compares strings of equal length, ignoring upper and lower case of ASCII letters.
func equalFold(b []byte, s string) bool {
	for i, c := range b {
		if lower[c] != lower[s[i]] {
			return false
		}
	}
	return true
}
