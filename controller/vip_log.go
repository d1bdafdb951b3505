package controller

import (
	"context"
	"log/slog"
)

// maxVIPLines is how many VIPs get the same log line in one step.
const maxVIPLines = 8

// vipLog logs what happens to VIPs. When a link fails or a group moves, that is the same for all of them, and a line for each would delay
// the move and displace all other lines.
type vipLog struct {
	log    *slog.Logger
	counts map[vipMessage]int // since the last flush
}

type vipMessage struct {
	level slog.Level
	text  string
}

func newVIPLog(log *slog.Logger) *vipLog { return &vipLog{log, make(map[vipMessage]int)} }

func (l *vipLog) add(level slog.Level, k vipKey, text string, args ...any) {
	m := vipMessage{level, text}
	l.counts[m]++
	if l.counts[m] <= maxVIPLines {
		l.log.With("vip", k.Prefix, "interface", k.Interface).Log(context.Background(), level, text, args...)
	}
}

// flush ends a step, and logs how many lines it has omitted.
func (l *vipLog) flush() {
	for m, n := range l.counts {
		if n > maxVIPLines {
			l.log.Log(context.Background(), m.level, m.text, "further_vips", n-maxVIPLines)
		}
	}
	clear(l.counts)
}
