package accesslog

import (
	"net/netip"
	"strconv"
	"strings"
	"time"
	"unicode/utf8"
)

// Request has the fields that are known when the request header has arrived, or when a TCP connection starts. Empty fields are omitted from
// the line.
type Request struct {
	Time     time.Time
	Client   netip.AddrPort
	Address  netip.Addr // client address reported by a trusted proxy
	Listener string
	Protocol string // such as HTTP/1.1 or tls

	Method, Host, Target          []byte
	ServerName                    []byte // from the ClientHello
	UserAgent, Referer, RequestID []byte
	TraceParent                   []byte // value of the header field; the JSON format has its trace ID
}

// Append appends the beginning of a JSON line to dst.
func (r *Request) Append(dst []byte) []byte {
	dst = append(dst, `{"time":"`...)
	dst = appendUTCTime(dst, r.Time)
	dst = append(dst, `","client":"`...)
	dst = r.Client.AppendTo(dst)
	dst = append(dst, '"')
	if r.Address.IsValid() && r.Address != r.Client.Addr() {
		dst = append(dst, `,"forwarded_for":"`...)
		dst = append(r.Address.WithZone("").AppendTo(dst), '"') // a zone can contain any character
	}
	dst = text(dst, "listener", r.Listener)
	dst = text(dst, "protocol", r.Protocol)
	dst = text(dst, "method", r.Method)
	dst = text(dst, "host", r.Host)
	dst = text(dst, "target", r.Target)
	dst = text(dst, "server_name", r.ServerName)
	dst = text(dst, "user_agent", r.UserAgent)
	dst = text(dst, "referer", r.Referer)
	dst = text(dst, "request_id", r.RequestID)
	return text(dst, "trace_id", traceID(r.TraceParent))
}

// traceID returns the trace ID of a traceparent field (W3C Trace Context, section 3.2), or nil if the field is invalid.
func traceID(field []byte) []byte {
	const form = "00-00000000000000000000000000000000-0000000000000000-00" // version, trace, parent, flags
	if len(field) < len(form) || string(field[:2]) == "ff" || string(field[3:35]) == form[3:35] || string(field[36:52]) == form[36:52] {
		return nil
	}
	if len(field) > len(form) && (string(field[:2]) == "00" || field[len(form)] != '-') { // later versions may have more parts
		return nil
	}
	for i, c := range field[:len(form)] {
		if form[i] == '-' && c != '-' || form[i] != '-' && strings.IndexByte(hex, c) < 0 {
			return nil
		}
	}
	return field[3:35]
}

// Outcome has the fields that are known when the request or connection has ended.
type Outcome struct {
	Status              int    // 0: no response
	Refused             string // why the distributor rejected the request
	Route, Pool, Server string
	User                string // authenticated user
	Tries               int    // number of servers tried, if more than one
	Received, Sent      int64  // bytes of the bodies, or of a connection
	FirstByte           time.Duration
	Duration            time.Duration
}

// Append appends the rest of the JSON line to dst.
func (o *Outcome) Append(dst []byte) []byte {
	dst = number(dst, "status", int64(o.Status))
	dst = text(dst, "refused", o.Refused)
	dst = text(dst, "route", o.Route)
	dst = text(dst, "pool", o.Pool)
	dst = text(dst, "server", o.Server)
	dst = text(dst, "user", o.User)
	dst = number(dst, "tries", int64(o.Tries))
	dst = number(dst, "received_bytes", o.Received)
	dst = number(dst, "sent_bytes", o.Sent)
	dst = seconds(dst, "first_byte_seconds", o.FirstByte)
	dst = seconds(dst, "duration_seconds", o.Duration)
	return append(dst, "}\n"...)
}

func key(dst []byte, k string) []byte {
	return append(append(append(dst, `,"`...), k...), `":`...)
}

func number(dst []byte, k string, n int64) []byte {
	if n == 0 {
		return dst
	}
	return strconv.AppendInt(key(dst, k), n, 10)
}

// seconds writes a duration in seconds with microsecond precision.
func seconds(dst []byte, k string, d time.Duration) []byte {
	if d <= 0 {
		return dst
	}
	us := int64(d / time.Microsecond)
	dst = append(strconv.AppendInt(key(dst, k), us/1e6, 10), '.')
	for unit := int64(1e5); unit > 0; unit /= 10 {
		dst = append(dst, byte('0'+us/unit%10))
	}
	return dst
}

const hex = "0123456789abcdef"

func text[T string | []byte](dst []byte, k string, s T) []byte {
	if len(s) == 0 {
		return dst
	}
	dst = append(key(dst, k), '"')
	start := 0
	for i := 0; i < len(s); {
		c := s[i]
		if c >= ' ' && c < utf8.RuneSelf && c != '"' && c != '\\' && c != 0x7f {
			i++
			continue
		}
		if c >= utf8.RuneSelf {
			r, size := decodeRune(s[i:])
			if size > 1 && r >= 0xa0 {
				i += size
				continue
			}
			if size > 1 { // C1 control characters: terminals interpret U+009B as the start of an escape sequence
				dst = append(append(dst, s[start:i]...), '\\', 'u', '0', '0', hex[r>>4], hex[r&15])
				i += size
				start = i
				continue
			}
		}
		dst = append(dst, s[start:i]...)
		switch {
		case c == '"', c == '\\':
			dst = append(dst, '\\', c)
		case c >= utf8.RuneSelf:
			dst = append(dst, `\ufffd`...)
		default:
			dst = append(dst, '\\', 'u', '0', '0', hex[c>>4], hex[c&15])
		}
		i++
		start = i
	}
	return append(append(dst, s[start:]...), '"')
}

func decodeRune[T string | []byte](s T) (rune, int) {
	var b [utf8.UTFMax]byte
	return utf8.DecodeRune(b[:copy(b[:], s)])
}
