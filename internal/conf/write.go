package conf

import (
	"strings"
	"time"

	"github.com/drover-lb/drover/internal/quoting"
)

// FormatDuration omits units that are zero: it returns 1m instead of 1m0s.
func FormatDuration(d time.Duration) string {
	s := d.String()
	if strings.HasSuffix(s, "m0s") {
		s = s[:len(s)-2]
	}
	if strings.HasSuffix(s, "h0m") {
		s = s[:len(s)-2]
	}
	return s
}

// FormatText returns s as a YAML scalar of a specification. Directors compare the hash of that text, so unlike [quoting.YAML], it must
// never change its choice of quotes.
func FormatText(s string) string {
	if isPlain(s) {
		return s
	}
	return quoting.YAMLDoubleQuoted(s)
}

func isPlain(s string) bool {
	for i := range len(s) {
		switch c := s[i]; {
		case 'a' <= c && c <= 'z', '0' <= c && c <= '9':
		case i > 0 && strings.IndexByte("./-_", c) >= 0:
		default:
			return false
		}
	}
	return s != "" && !quoting.IsYAMLKeyword(s)
}
