package director

import (
	"strings"
	"testing"
	"time"
)

func TestLeaseFollowsCostOfMove(t *testing.T) {
	const (
		floats   = "vips: [192.0.2.100]\nservices: []\n"
		balanced = "vips: [192.0.2.100]\nservices: [{name: web, address: 192.0.2.100, port: 80, real_servers: [192.0.2.1]}]\n"
		marked   = "vips: [192.0.2.100]\nservices: [{name: web, fwmark: 7, real_servers: [192.0.2.1]}]\n"
		hook     = "role_hooks: [{user: root, script: [/bin/true]}], "
		short    = 350 * time.Millisecond
	)
	for keys, long := range map[string]time.Duration{"": 3 * time.Second, "lease: 350ms,": short, "longest_lease: 1s,": time.Second} {
		simulate(t, func(w *world) {
			w.found(firstVoters, keys, "default")
			w.must(w.promote("d1", ""))
			d1, file := w.director("d1"), w.host("d1").file
			for _, step := range []struct {
				site, hook string
				want       time.Duration
			}{{balanced, "", short}, {balanced, hook, long}, {marked, "", short}, {floats, "", long}} {
				w.must(w.edit("d1", func(string) string { return step.site }))
				w.host("d1").file = strings.Replace(file, "interface:", step.hook+"interface:", 1)
				w.must(d1.SetFile(w.t.Context(), w.load("d1")))
				time.Sleep(time.Second)
				if st, _ := d1.Election.Status(w.t.Context(), "default"); st.Lease != step.want {
					w.t.Errorf("%q, %+v: the lease is %v", keys, step, st.Lease)
				}
			}
		})
	}
}
