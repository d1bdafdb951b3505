package history

import (
	"slices"
	"strings"
	"time"
)

// UndonePeriods returns when each change was made and undone that a rollback has followed, whether by a command or by a verification.
func (l *Lineage) UndonePeriods() (out [][2]time.Time) {
	applied := slices.DeleteFunc(slices.Clone(l.entries), IsDrain)
	for i := 1; i < len(applied); i++ {
		if next := ParseNote(applied[i-1].What); next.byVerification() || strings.HasPrefix(next.Summary, RollbackTo("")) {
			out = append(out, [2]time.Time{time.Unix(0, applied[i].When), time.Unix(0, applied[i-1].When)})
		}
	}
	return out
}
