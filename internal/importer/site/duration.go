package site

import (
	"fmt"
	"strconv"
)

// Milliseconds returns a time as a distributor's file has it, or why it cannot have it.
func Milliseconds(n int64) (text, why string) {
	const hour = 3_600_000
	switch {
	case n < 10:
		return "", "must be at least 10ms: unlimited times are not supported"
	case n > 24*hour:
		return "24h", ""
	case n%hour == 0:
		return fmt.Sprintf("%dh", n/hour), ""
	case n%60_000 == 0:
		return fmt.Sprintf("%dm", n/60_000), ""
	case n%1000 == 0:
		return fmt.Sprintf("%ds", n/1000), ""
	}
	return strconv.FormatInt(n, 10) + "ms", ""
}
