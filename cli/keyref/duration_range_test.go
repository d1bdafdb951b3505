package keyref

import (
	"regexp"
	"strconv"
	"testing"
	"time"
)

func TestDurationRangePattern(t *testing.T) {
	for _, b := range []bounds{{"0s", "3m"}, {"20ms", "1h"}, {"500ms", "10s"}, {"15s", "168h"}, {"1s", "744h"}, {"137ms", "1234ms"}} {
		pattern := regexp.MustCompile(durationRangePattern(b))
		lo, _ := time.ParseDuration(b.min)
		hi, _ := time.ParseDuration(b.max)
		for n := range 4000 {
			for _, unit := range []string{"ms", "s", "m", "h"} {
				text := strconv.Itoa(n) + unit
				d, _ := time.ParseDuration(text)
				if got := pattern.MatchString(text); got != (lo <= d && d <= hi) {
					t.Fatalf("%v: %s: got %t from %s", b, text, got, pattern)
				}
			}
		}
		for _, text := range []string{"1.5s", "1m30s", "01s", "+1s", "1000000us"} {
			if !pattern.MatchString(text) {
				t.Errorf("%v rejects %s", b, text)
			}
		}
	}
}
