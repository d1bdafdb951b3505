package http1

// Request is a request header.
type Request struct {
	Head
	Method []byte
	Target []byte // as received; the router validates it
	Host   []byte // value of the Host field
	// Continue is true if the client waits for 100 (Continue) before it sends the body.
	Continue bool
}

// Parse parses the request header at the beginning of b. If it succeeds, b[r.Size:] is the data after the header. Otherwise the error is
// ErrIncomplete or an [*Error].
func (r *Request) Parse(b []byte) error {
	r.reset(b)
	r.Method, r.Target, r.Host, r.Continue = nil, nil, nil, false
	err := r.parse(b)
	if err == ErrIncomplete && len(b) >= MaxHead || err == nil && r.Size > MaxHead {
		return errTooLarge
	}
	return err
}

func (r *Request) parse(b []byte) error {
	i := 0
	// Empty lines before a request are ignored (RFC 9112, section 2.2), because some clients send one after a body.
	for len(b) >= i+2 && b[i] == '\r' && b[i+1] == '\n' && i < 4 {
		i += 2
	}
	method := span(b, i, tokenByte)
	if method == len(b) || method == i && b[i] == '\r' && i+1 == len(b) {
		return ErrIncomplete
	}
	if method == i || b[method] != ' ' {
		return errMethod
	}
	r.Method = b[i:method]
	i = method + 1
	target := span(b, i, targetByte)
	if target == len(b) {
		return ErrIncomplete
	}
	if b[target] != ' ' {
		return errTargetByte
	}
	r.Target = b[i:target]
	var err error
	if i, err = r.version(b, target+1); err != nil {
		return err
	}
	if i, err = lineEnd(b, i, errVersion); err != nil {
		return err
	}
	if err := r.fields(b, i); err != nil {
		return err
	}
	if err := r.framed(); err != nil {
		return err
	}
	switch {
	case r.coded:
		r.Framing = Chunked
	case r.Length > 0:
		r.Framing = Sized
	}
	if r.Minor > 0 { // HTTP/1.0 does not support it (RFC 9110, section 10.1.1)
		if v, ok := r.Field("expect", 0); ok && is(v, "100-continue") {
			r.Continue = r.Framing != NoBody
		}
	}
	r.Host = r.host
	switch {
	case string(r.Method) == "CONNECT":
		return errConnect
	case r.hosts == 0 && r.Minor > 0:
		return errNoHost
	}
	return nil
}

const prefix = "HTTP/1."

// version parses HTTP/1.0 or HTTP/1.1 at i.
func (h *Head) version(b []byte, i int) (int, error) {
	for j := range len(prefix) {
		if i+j >= len(b) {
			return 0, ErrIncomplete
		}
		if b[i+j] != prefix[j] {
			return 0, errVersion
		}
	}
	i += len(prefix)
	if i >= len(b) {
		return 0, ErrIncomplete
	}
	if b[i] != '0' && b[i] != '1' {
		return 0, errVersion
	}
	h.Minor = int(b[i] - '0')
	return i + 1, nil
}

// Field returns the value of the n-th field (from 0) with this name. Upper and lower case are ignored.
func (h *Head) Field(name string, n int) ([]byte, bool) {
	for i := range h.Fields {
		if f := &h.Fields[i]; len(f.Name) == len(name) && equalFold(f.Name, name) {
			if n == 0 {
				return f.Value, true
			}
			n--
		}
	}
	return nil, false
}

// equalFold compares strings of equal length, ignoring upper and lower case of ASCII letters.
func equalFold(b []byte, s string) bool {
	for i, c := range b {
		if d := s[i]; c != d && (c|0x20 != d|0x20 || c|0x20 < 'a' || c|0x20 > 'z') {
			return false
		}
	}
	return true
}
