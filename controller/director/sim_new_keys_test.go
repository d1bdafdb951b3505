package director

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/drover-lb/drover/api/spec/speckeys"
	"github.com/drover-lb/drover/internal/admin"
	"github.com/drover-lb/drover/internal/version"
)

func TestNewKeysNeedAllDirectors(t *testing.T) {
	const ofThisRelease, ofALaterOne = "min_servers: 1", "scheduler: rr"
	simulate(t, func(w *world) {
		w.newKeys = []speckeys.Key{{Path: "services.min_servers", Since: version.Release}, {Path: "services.scheduler", Since: "99.0.0"}}
		w.found([]string{"d1", "d2", "w1"}, "", "default")
		expect := func(director, keys string, force bool, want string) {
			content := strings.Replace(site("default"), "services: []",
				"services: [{address: 192.0.2.100, port: 80, real_servers: [10.1.0.1], "+keys+"}]", 1)
			_, err := w.director(director).Specification.Submit(w.t.Context(), "", admin.Change{Content: content, Force: force}, "")
			if !strings.Contains(fmt.Sprint(err), want) {
				w.t.Errorf("%s through %s: got %v, want %s", keys, director, err, want)
			}
		}
		for _, director := range []string{"d1", "d2"} { // one of them forwards the change
			expect(director, ofALaterOne, true, "the specification: line 2: services.scheduler is not supported by the version on d")
			err := w.write(director, strings.Replace(sourceText("a"), "port: 80", "port: 80, "+ofALaterOne, 1))
			if !strings.Contains(fmt.Sprint(err), "source k8s: line 2: services.scheduler is not supported") {
				w.t.Errorf("a source through %s: %v", director, err)
			}
		}

		for _, name := range w.names() {
			w.powerOff(name)
		}
		w.boot("d1", "w1")
		w.until(recovery, "d1 serves without d2", func() bool { return w.holder() == "d1" })
		time.Sleep(3 * time.Second)
		expect("d1", ofThisRelease, false, "<nil>")
		expect("d1", ofALaterOne, false, "services.scheduler may not be supported by d2, which is down")
		expect("d1", ofALaterOne, true, "<nil>")
		expect("d1", ofALaterOne+", name: web", false, "<nil>")
	})
}
