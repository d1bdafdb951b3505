package director

import (
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/drover-lb/drover/controller/director/internal/store"
)

// blockSources prevents a director from storing sources, until the result is called.
func (w *world) blockSources(name string) (unblock func()) {
	path := filepath.Join(w.host(name).disk, store.SourcesDir)
	w.must(os.MkdirAll(filepath.Dir(path), 0o700))
	w.must(os.WriteFile(path, nil, 0o600))
	return func() {
		w.must(os.Remove(path))
		w.must(os.MkdirAll(filepath.Join(path, "k8s"), 0o700))
	}
}

// Directors that are being removed keep their groups until a new one has the sources. If one is promoted earlier, it warns of that, and
// gets them from the removed ones.
func TestSourceOutlivesAllDirectors(t *testing.T) {
	simulate(t, func(w *world) {
		w.found([]string{"d1", "d2", "w1"}, "", "default")
		w.must(w.write("d1", sourceText("kept")))
		next := []string{"d3", "d4", "w1"}
		unblock := []func(){w.blockSources("d3"), w.blockSources("d4")}
		for _, name := range []string{"d3", "d4"} {
			w.configure(name, next, "existing: true,")
			w.boot(name)
		}
		for _, name := range []string{"w1", "d2", "d1"} {
			w.configure(name, next, "")
			w.shutDown(name)
			w.boot(name)
			time.Sleep(3 * time.Second)
		}
		time.Sleep(10 * time.Second)
		if holder := w.holder(); holder != "d1" && holder != "d2" {
			w.t.Errorf("%q holds the VIP, although only d1 and d2 have the source", holder)
		}
		w.must(w.promote("d3", ""))
		w.until(recovery, "the voters have changed", func() bool {
			return slices.Equal(w.director("d3").peers.Membership().Directors, next[:2])
		})
		const warning = "d4 does not have source k8s yet: keep d1 running until it does"
		w.until(recovery, "d3 warns", func() bool { return slices.Contains(w.warnings("d3"), warning) })
		w.shutDown("d2")
		w.expect(w.events(), "stopping although [d3 d4] lack acknowledged changes")
		unblock[0]()
		unblock[1]()
		w.awaitServed("kept", "d3", "d4")
		w.until(recovery, "the warning ends", func() bool { return !slices.Contains(w.warnings("d3"), warning) })
	})
}
