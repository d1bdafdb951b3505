package lab

import (
	"cmp"
	"fmt"
	"slices"
)

// mergedLog returns the output of all processes in the order of its arrival. Each line has the seconds since the start, and its process.
func (r *run) mergedLog() []byte {
	var lines []logLine
	for _, p := range r.order {
		p.mu.Lock()
		for _, l := range p.log {
			lines = append(lines, logLine{l.at, p.Ref() + ": " + l.text})
		}
		p.mu.Unlock()
	}
	slices.SortStableFunc(lines, func(a, b logLine) int { return cmp.Compare(a.at, b.at) })
	var out []byte
	for _, l := range lines {
		out = fmt.Appendf(out, "%8.3f %s\n", (l.at - r.start).Seconds(), l.text)
	}
	return out
}
