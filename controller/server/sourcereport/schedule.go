// Package sourcereport tracks whether the programs that write sources run, and whether they have the same settings on all directors.
package sourcereport

import (
	"bytes"
	"fmt"
	"strings"
	"time"
)

// The schedule is a comment, so that directors of all versions can store it with the content.
const (
	directive    = "# drover-report-within:"
	eachDirector = "each-director"
	minWithin    = 5 * time.Second
	maxWithin    = 24 * time.Hour
)

// Schedule is how regularly a program reports. The zero value expects no reports.
type Schedule struct {
	Within       time.Duration
	EachDirector bool // otherwise a report to any director suffices
}

// ParseSchedule returns the schedule in the leading comments of the content of a source.
func ParseSchedule(content []byte) (p Schedule, err error) {
	number := 0
	for line := range bytes.Lines(content) {
		number++
		if line[0] != '#' {
			break
		}
		text, found := strings.CutPrefix(string(line), directive)
		if !found {
			continue
		}
		text, p.EachDirector = strings.CutSuffix(strings.TrimSpace(text), " "+eachDirector)
		p.Within, err = time.ParseDuration(strings.TrimSpace(text))
		if err != nil || p.Within < minWithin || p.Within > maxWithin {
			return Schedule{}, fmt.Errorf("line %d: %s must be followed by a duration between 5s and 24h, and optionally by %s", number, directive,
				eachDirector)
		}
		break
	}
	return p, nil
}
