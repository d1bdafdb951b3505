package keyref

import (
	"fmt"
	"strconv"
	"strings"
	"time"
)

// durationRangePattern returns an expression that rejects durations outside of b if they are a whole number with one unit, such as 90s.
// It matches all other forms, such as 1.5s and 1h30m. JSON Schema can only compare numbers.
func durationRangePattern(b bounds) string {
	lo, _ := time.ParseDuration(b.min)
	hi, _ := time.ParseDuration(b.max)
	var allowed []string
	for _, name := range []string{"ms", "s", "m", "h"} {
		unit, _ := time.ParseDuration("1" + name)
		if first, last := int((lo+unit-1)/unit), int(hi/unit); first <= last {
			allowed = append(allowed, "("+strings.Join(integerPatterns(first, last), "|")+")"+name)
		}
	}
	return "^(" + strings.Join(allowed, "|") + ")$|^0$|^0[0-9]|[.+nuµμ]|[a-z][0-9]"
}

// integerPatterns returns expressions that together match the decimal numbers from first to last, without leading zeros.
func integerPatterns(first, last int) (out []string) {
	for first <= last {
		// Take the largest block of 10^free numbers that begins at first, and as many more as differ from it in only one digit.
		size, free := 1, 0
		for first > 0 && first%(size*10) == 0 && first+size*10-1 <= last {
			size, free = size*10, free+1
		}
		digit := first / size % 10
		blocks := min(10-digit, (last-first+1)/size)
		pattern := strconv.Itoa(first / size)
		if blocks > 1 {
			pattern = fmt.Sprintf("%s[%d-%d]", pattern[:len(pattern)-1], digit, digit+blocks-1)
		}
		if free > 0 {
			pattern += fmt.Sprintf("[0-9]{%d}", free)
		}
		out = append(out, pattern)
		first += blocks * size
	}
	return out
}
