package http1

// Response is a response header.
type Response struct {
	Head
	Status int
	Line   []byte // the status line after the version: " 200 OK", without CR LF
}

// Parse parses the response header at the beginning of b. toHead must be true for the response to a HEAD request. If it succeeds,
// b[r.Size:] is the data after the header. Otherwise the error is ErrIncomplete or an [*Error].
func (r *Response) Parse(b []byte, toHead bool) error {
	r.reset(b)
	r.Status, r.Line = 0, nil
	err := r.parse(b, toHead)
	if err == ErrIncomplete && len(b) >= MaxHead || err == nil && r.Size > MaxHead {
		return errTooLarge
	}
	return err
}

func (r *Response) parse(b []byte, toHead bool) error {
	i, err := r.version(b, 0)
	if err != nil {
		return err
	}
	line := i
	if i+4 > len(b) {
		return ErrIncomplete
	}
	if b[i] != ' ' {
		return errVersion
	}
	for _, c := range b[i+1 : i+4] {
		if c < '0' || c > '9' {
			return errStatus
		}
		r.Status = r.Status*10 + int(c-'0')
	}
	if r.Status < 100 {
		return errStatus
	}
	i += 4
	if i < len(b) && b[i] != ' ' && b[i] != '\r' { // some servers omit the space if there is no reason phrase
		return errStatus
	}
	end := valueSpan(b, i)
	r.Line = b[line:end]
	if i, err = lineEnd(b, end, errFieldValue); err != nil {
		return err
	}
	if err := r.fields(b, i); err != nil {
		return err
	}
	if err := r.framed(); err != nil {
		return err
	}
	switch { // in the order of RFC 9112, section 6.3
	case toHead || r.Status < 200 || r.Status == 204 || r.Status == 304:
	case r.coded:
		r.Framing = Chunked
	case r.lengths == 0:
		r.Framing = UntilClose
	case r.Length > 0:
		r.Framing = Sized
	}
	return nil
}
