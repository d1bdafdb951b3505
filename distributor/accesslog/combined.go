package accesslog

import (
	"bytes"
	"strconv"
)

// Format is the format of a log line.
type Format string

const (
	JSON     Format = "json"
	Common   Format = "common"   // Common Log Format
	Combined Format = "combined" // Common Log Format with Referer and User-Agent
)

// AppendCombined appends the beginning of a line in the common or combined format to dst. Newlines mark where the user and the outcome are
// inserted later.
func (r *Request) AppendCombined(dst []byte, f Format) []byte {
	address := r.Address
	if !address.IsValid() {
		address = r.Client.Addr()
	}
	dst = append(address.AppendTo(dst), " - \n ["...)
	dst = appendCommonTime(dst, r.Time)
	dst = append(dst, `] "`...)
	if len(r.Method) > 0 {
		dst = append(escaped(append(escaped(dst, r.Method), ' '), r.Target), ' ')
		dst = append(dst, r.Protocol...)
	} else {
		dst = append(dst, '-')
	}
	dst = append(dst, `" `...)
	dst = append(dst, '\n')
	if f == Combined {
		dst = append(quoted(append(dst, ` "`...), r.Referer), `" "`...)
		dst = append(quoted(dst, r.UserAgent), '"')
	}
	return dst
}

var lineEnd = []byte{'\n'}

// abandoned is the status that nginx logs if the client disconnects before the response. The format has no other value for this case.
const abandoned = 499

// appendCombined appends the complete line for a beginning that [Request.AppendCombined] returned.
func (o *Outcome) appendCombined(dst, beginning []byte) []byte {
	address, rest, _ := bytes.Cut(beginning, lineEnd)
	before, after, _ := bytes.Cut(rest, lineEnd)
	begin := len(dst) + len(address)
	dst = quoted(append(dst, address...), o.User)
	if bytes.IndexByte(dst[begin:], ' ') >= 0 { // a space would start the next field
		dst = append(dst[:begin], bytes.ReplaceAll(dst[begin:], []byte(" "), []byte(`\x20`))...)
	}
	dst = append(dst, before...)
	status := o.Status
	if status == 0 {
		status = abandoned
	}
	dst = append(strconv.AppendInt(dst, int64(status), 10), ' ')
	dst = strconv.AppendInt(dst, o.Sent, 10)
	return append(append(dst, after...), '\n')
}

// quoted appends a value, or a hyphen if it is empty.
func quoted[T string | []byte](dst []byte, s T) []byte {
	if len(s) == 0 {
		return append(dst, '-')
	}
	return escaped(dst, s)
}

// escaped appends s, with \xHH for quotes, backslashes and everything except printable ASCII, like nginx.
func escaped[T string | []byte](dst []byte, s T) []byte {
	start := 0
	for i := range len(s) {
		if c := s[i]; c-' ' > '~'-' ' || c == '"' || c == '\\' {
			const digits = "0123456789ABCDEF"
			dst = append(append(dst, s[start:i]...), '\\', 'x', digits[c>>4], digits[c&15])
			start = i + 1
		}
	}
	return append(dst, s[start:]...)
}
