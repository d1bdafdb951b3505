package proxymodel

import (
	"regexp"
	"strconv"
	"strings"
)

// HeaderLimit limits the header of a request.
type HeaderLimit struct {
	Size    string `yaml:"size,short"`
	Buffers int    `yaml:"buffers"`
	Fields  int    `yaml:"fields"`
}

// The limits that a distributor applies to every header, and the smallest size that it accepts.
const (
	MaxHeaderSize, MaxHeaderFields = 64 << 10, 256
	MinHeaderSize                  = 256
)

// NewHeaderLimit returns the limit for a number of buffers of size bytes. It omits what a distributor limits anyway.
func NewHeaderLimit(size, buffers, fields int) (out HeaderLimit) {
	if fields < MaxHeaderFields {
		out.Fields = fields
	} else if size >= MaxHeaderSize {
		return out
	}
	if size < MaxHeaderSize && buffers > 1 {
		out.Buffers = min(buffers, MaxHeaderFields)
	}
	size = min(size, MaxHeaderSize)
	if out.Size = strconv.Itoa(size); size%1024 == 0 {
		out.Size = strconv.Itoa(size/1024) + "k"
	}
	return out
}

var sizeText = regexp.MustCompile(`^(\d{1,9})([km]?)$`)

// ParseSize returns the bytes in a text such as 8k, up to 1 GiB.
func ParseSize(text string) (_ int, ok bool) {
	m := sizeText.FindStringSubmatch(strings.ToLower(text))
	if m == nil {
		return 0, false
	}
	n, _ := strconv.ParseInt(m[1], 10, 64)
	return int(min(n<<map[string]int{"k": 10, "m": 20}[m[2]], 1<<30)), true
}
