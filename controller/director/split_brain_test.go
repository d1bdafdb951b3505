package director

import (
	"strings"
	"testing"
)

// The director that stays active after a split brain keeps the changes of the other side, and accepts new ones.
func TestChangesAfterSplitBrain(t *testing.T) {
	simulate(t, func(w *world) {
		w.allowSplitBrain()
		w.found([]string{"d1", "d2"}, "mode: priority,", "default")
		w.must(w.promote("d1", "default"))
		note := func(director, line string) func() bool {
			return func() bool {
				return w.edit(director, func(text string) string { return text + "\n# " + line + "\n" }) == nil
			}
		}
		w.partition("d1", "d2")
		w.until(recovery, "d2 accepts a change", func() bool { return w.active("d2") && note("d2", "apart")() })
		w.heal()
		w.until(recovery, "d1 has that change", func() bool { return !w.active("d2") && strings.Contains(w.content("d1"), "# apart") })
		w.until(recovery, "d1 accepts a change", note("d1", "together"))
		w.expect(w.content("d2"), "# apart")
		w.expect(w.content("d2"), "# together")
	})
}
