package output

import (
	"fmt"
	"time"
)

// Ago formats a time span.
func Ago(d time.Duration) string {
	switch {
	case d < time.Second:
		return d.Round(time.Millisecond).String()
	case d < time.Hour:
		return d.Round(time.Second).String()
	case d < 48*time.Hour:
		return fmt.Sprintf("%dh%02dm", int(d.Hours()), int(d.Minutes())%60)
	}
	return fmt.Sprintf("%dd%02dh", int(d.Hours())/24, int(d.Hours())%24)
}

func Seconds(s float64) string {
	return time.Duration(s * float64(time.Second)).Round(time.Millisecond).String()
}

// Short formats a number with at most four digits and a unit prefix, in powers of 1000.
func Short(n uint64) string {
	for _, unit := range []string{"", "K", "M", "G", "T", "P"} {
		if n < 10000 {
			return fmt.Sprint(n) + unit
		}
		n /= 1000
	}
	return fmt.Sprint(n) + "E"
}

func Times(n int) string {
	if n == 1 {
		return "once"
	}
	return fmt.Sprintf("%d times", n)
}

// Left formats a remaining time, which may have expired.
func Left(s float64) string {
	if s > 0 {
		return Seconds(s)
	}
	return "-"
}
