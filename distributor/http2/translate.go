package http2

import (
	"strconv"
	"strings"
	"unsafe"
)

// AppendRequest appends the header of a request in the format of HTTP/1.1. Unless e.End is set, a body follows: with its Content-Length, or
// chunked.
//
// Deprecated: use [Event.Request], which loses nothing that HTTP/1.1 cannot express.
func (e *Event) AppendRequest(dst []byte) []byte {
	var method, path, authority string
	i := 0
	for ; i < len(e.Fields) && e.Fields[i].IsPseudo(); i++ {
		switch f := &e.Fields[i]; f.Name {
		case ":method":
			method = f.Value
		case ":path":
			path = f.Value
		case ":authority":
			authority = f.Value
		}
	}
	if method == "CONNECT" {
		path = authority
	}
	dst = append(append(append(append(dst, method...), ' '), path...), " HTTP/1.1\r\n"...)
	if authority != "" {
		dst = append(append(append(dst, "Host: "...), authority...), "\r\n"...)
	}
	sized, cookies := false, 0
	for _, f := range e.Fields[i:] {
		switch f.Name {
		case "host":
			if strings.EqualFold(f.Value, authority) {
				continue // two Host fields are an error (RFC 9113, 8.3.1)
			}
		case "content-length":
			sized = true
		case "cookie":
			cookies++
			continue
		}
		dst = appendField(dst, f.Name, f.Value)
	}
	if cookies > 0 { // clients may split the Cookie field (RFC 9113, 8.2.3)
		dst = append(dst, "cookie: "...)
		for _, f := range e.Fields[i:] {
			if f.Name == "cookie" {
				dst = append(dst, f.Value...)
				if cookies--; cookies > 0 {
					dst = append(dst, "; "...)
				}
			}
		}
		dst = append(dst, "\r\n"...)
	}
	switch {
	case sized:
	case !e.End:
		dst = append(dst, "Transfer-Encoding: chunked\r\n"...)
	case method == "POST" || method == "PUT" || method == "PATCH":
		dst = append(dst, "Content-Length: 0\r\n"...)
	}
	return append(dst, "\r\n"...)
}

func appendField(dst []byte, name, value string) []byte {
	return append(append(append(append(dst, name...), ": "...), value...), "\r\n"...)
}

// AppendBody appends the data of an event as a chunk, and at the end of the body also the last chunk and the trailer section.
//
// Deprecated: use [Event.Part], which loses nothing that HTTP/1.1 cannot express.
func (e *Event) AppendBody(dst []byte) []byte {
	if len(e.Data) > 0 {
		dst = strconv.AppendInt(dst, int64(len(e.Data)), 16)
		dst = append(append(append(dst, "\r\n"...), e.Data...), "\r\n"...)
	}
	if !e.End {
		return dst
	}
	dst = append(dst, "0\r\n"...)
	if e.Kind == Trailers {
		for _, f := range e.Fields {
			dst = appendField(dst, f.Name, f.Value)
		}
	}
	return append(dst, "\r\n"...)
}

var statusName = nameOfLower(":status")

func status(n int) string {
	switch n {
	case 200:
		return "200"
	case 304:
		return "304"
	}
	return strconv.Itoa(n)
}

// text returns b as a string without copying it. The string is only valid until b changes.
func text(b []byte) string { return unsafe.String(unsafe.SliceData(b), len(b)) }
