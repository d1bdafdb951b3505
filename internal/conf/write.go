package conf

import (
	"fmt"
	"slices"
	"strings"
	"time"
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

// FormatText returns s as a YAML scalar. It quotes texts that YAML could interpret as another type.
func FormatText(s string) string {
	if isPlain(s) {
		return s
	}
	// JSON strings are valid in YAML. The result of strconv.Quote may not be: it can contain \x1b and \a.
	var b strings.Builder
	b.WriteByte('"')
	for i := 0; i < len(s); i++ {
		switch c := s[i]; {
		case c == '"', c == '\\':
			b.WriteByte('\\')
			b.WriteByte(c)
		case c < 0x20, c == 0x7f:
			fmt.Fprintf(&b, `\u%04x`, c)
		default:
			b.WriteByte(c)
		}
	}
	b.WriteByte('"')
	return b.String()
}

// keywords are the words that YAML may read as something other than a text.
var keywords = []string{"null", "true", "false", "yes", "no", "on", "off", "y", "n"}

func isPlain(s string) bool {
	for i := range len(s) {
		switch c := s[i]; {
		case 'a' <= c && c <= 'z', '0' <= c && c <= '9':
		case i > 0 && strings.IndexByte("./-_", c) >= 0:
		default:
			return false
		}
	}
	return s != "" && !slices.Contains(keywords, s)
}
