package director

import (
	"slices"
	"testing"
	"time"

	"github.com/drover-lb/drover/internal/gossip"
)

// The status warns of a director without a source, and the only director that has it waits for a copy before it stops.
func TestOnlyCopyOfSource(t *testing.T) {
	simulate(t, func(w *world) {
		w.found([]string{"d1", "d2", "w1"}, "", "default")
		w.shutDown("d2")
		time.Sleep(5 * time.Second)
		w.must(w.write("d1", sourceText("new")))
		w.partition("d2", "d1")
		w.boot("d2")
		const warning = "d2 does not have source k8s yet: keep d1 running until it does"
		w.until(recovery, "d1 warns", func() bool { return slices.Contains(w.director("d1").Warnings(), warning) })
		w.shutDown("d1")
		w.expect(w.events(), "stopping although [d2] lack acknowledged changes")
		w.heal()
		w.boot("d1")
		w.awaitServed("new", "d1", "d2")
		w.until(recovery, "the warning ends", func() bool { return !slices.Contains(w.director("d1").Warnings(), warning) })
	})
}

func TestHasSources(t *testing.T) {
	own := map[string]gossip.SourceVersion{"k8s": {Version: "1.3", Acked: "1.2"}}
	for version, want := range map[string]bool{"": false, "1.1": false, "1.2": true, "2.4": true} {
		if got := hasSources(map[string]gossip.SourceVersion{"k8s": {Version: version}}, own); got != want {
			t.Errorf("version %q: got %v, want %v", version, got, want)
		}
	}
}
