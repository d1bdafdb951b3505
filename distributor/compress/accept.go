// Package compress encodes response content with gzip or zstd as it arrives.
package compress

import (
	"bytes"
	"strconv"
)

// Accepts returns the weight of a coding in an Accept-Encoding field (RFC 9110, section 12.5.3), from 0 (not acceptable) to 1000.
func Accepts(field []byte, coding string) int {
	other := 0
	for len(field) > 0 {
		var item []byte
		item, field, _ = bytes.Cut(field, []byte{','})
		name, parameter, weighted := bytes.Cut(item, []byte{';'})
		q := 1000
		if weighted {
			q = weight(parameter)
		}
		switch name = bytes.TrimSpace(name); {
		case bytes.EqualFold(name, []byte(coding)):
			return q
		case string(name) == "*":
			other = q
		}
	}
	return other
}

// weight parses a parameter such as "q=0.5" and returns it in thousandths. It returns 0 for invalid values.
func weight(b []byte) int {
	name, value, _ := bytes.Cut(bytes.TrimSpace(b), []byte{'='})
	f, err := strconv.ParseFloat(string(value), 64)
	if !bytes.EqualFold(name, []byte("q")) || err != nil || !(f >= 0 && f <= 1) {
		return 0
	}
	return int(f * 1000)
}

// Names reports whether an Accept-Encoding field lists a coding by its name, with any weight.
func Names(field []byte, coding string) bool {
	for item := range bytes.SplitSeq(field, []byte{','}) {
		if name, _, _ := bytes.Cut(item, []byte{';'}); bytes.EqualFold(bytes.TrimSpace(name), []byte(coding)) {
			return true
		}
	}
	return false
}
