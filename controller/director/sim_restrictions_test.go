package director

import (
	"fmt"
	"strings"
	"testing"

	"github.com/drover-lb/drover/cluster/replica"
	"github.com/drover-lb/drover/internal/admin"
)

func TestChangesMustNotAddUnenforceableRestrictions(t *testing.T) {
	simulate(t, func(w *world) {
		w.found([]string{"d1", "d2", "w1"}, "", "default")
		content := func(routes string) string {
			return site("default") + "\nlisteners: [{address: 0.0.0.0, port: 80}]\nroutes: [" + routes + "]\n"
		}
		expect := func(routes, want string) {
			for _, director := range []string{"d1", "d2"} { // one of them forwards the change
				_, err := w.director(director).Specification.Submit(w.t.Context(), "", admin.Change{Content: content(routes), Force: true}, "")
				if !strings.Contains(fmt.Sprint(err), want) {
					w.t.Errorf("%s through %s: got %v, want %s", routes, director, err, want)
				}
			}
		}
		const faulty = "{path: /a, client: [], answer: 200}"
		expect(faulty, "client: is empty")

		active := w.director(w.holder()).Specification // stores it without any check, like an earlier release
		_, epoch, err := active.Leader(w.t.Context(), true)
		if err == nil {
			_, err = active.store.Replica().Change(w.t.Context(), epoch, replica.Version{}, []byte(content(faulty)), replica.Meta{})
		}
		if err != nil {
			w.t.Fatal(err)
		}
		w.until(recovery, "the directors report it", func() bool {
			f, _ := w.director("d2").Specification.InForce()
			return len(f.Warnings.Unenforceable()) == 1
		})
		expect("{path: /b, answer: 200}, "+faulty, "<nil>")
		expect("{path: /b, host: [], answer: 200}, "+faulty, "host: is empty")
		expect("{answer: 200}", "<nil>")
		expect(faulty, "client: is empty")
	})
}
