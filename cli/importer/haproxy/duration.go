package haproxy

import (
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/drover-lb/drover/cli/importer/proxymodel"
)

var timeUnits = map[string]time.Duration{
	"us": time.Microsecond, "": time.Millisecond, "ms": time.Millisecond, "s": time.Second, "m": time.Minute, "h": time.Hour,
	"d": 24 * time.Hour,
}

// parseDuration reads a time, whose default unit is a millisecond. The result is at most a year.
func parseDuration(s string) (time.Duration, error) {
	const year = 365 * 24 * time.Hour
	number := strings.TrimRight(s, "usmhd")
	n, err := strconv.ParseUint(number, 10, 62)
	unit := timeUnits[s[len(number):]]
	if err != nil || unit == 0 {
		return 0, fmt.Errorf("%q is not a duration, such as 10s", s)
	}
	return min(time.Duration(n), year/unit) * unit, nil
}

// timeout returns the last word of a line as a timeout of a distributor, or 0 for its default.
func (l *line) timeout() time.Duration { return l.timeoutUpTo(proxymodel.MaxTimeout) }

func (l *line) timeoutUpTo(longest time.Duration) time.Duration {
	if l == nil {
		return 0
	}
	d, err := parseDuration(l.words[len(l.words)-1])
	if err != nil {
		l.st.Omit(err.Error() + "; the distributor's default applies")
		return 0
	}
	return proxymodel.Timeout(d, longest, l.st)
}
