package director

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"net/netip"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/drover-lb/drover/api/spec"
	"github.com/drover-lb/drover/internal/admin"
)

var sourceVIP = netip.MustParseAddr("192.0.2.130")

// sourceText returns the content of a source with one service.
func sourceText(name string) string {
	return "vips: [192.0.2.130]\nservices: [{name: " + name + ", address: 192.0.2.130, port: 80, real_servers: [10.1.0.1]}]\n"
}

// write replaces the source k8s through a director.
func (w *world) write(name, content string) error {
	d := w.director(name)
	if d == nil {
		return errors.New("it is not running")
	}
	ctx, cancel := context.WithTimeout(context.Background(), 15*time.Second)
	defer cancel()
	_, err := d.Specification.Submit(ctx, "k8s", admin.Change{Content: content}, "")
	return err
}

// served returns the names of the services that a director has in force.
func (w *world) served(name string) (names string) {
	f, _ := w.director(name).Specification.InForce()
	for i := range f.Spec.Services {
		names += f.Spec.Services[i].Name + " "
	}
	return strings.TrimSpace(names)
}

func (w *world) awaitServed(want string, directors ...string) {
	w.t.Helper()
	w.until(recovery, "the directors serve "+want, func() bool {
		holders, _ := w.holdersOf(sourceVIP)
		return len(holders) == 1 && !slices.ContainsFunc(directors, func(name string) bool { return w.served(name) != want })
	})
}

// sourceClient changes the source until ctx ends.
func (c *chaos) sourceClient(ctx context.Context, r *rand.Rand) {
	for n := 0; ctx.Err() == nil; n++ {
		time.Sleep(time.Duration(1000+r.IntN(4000)) * time.Millisecond)
		_ = c.write(pick(r, c.directors()...), sourceText(fmt.Sprint("s", n))) // it may fail during faults
	}
}

// convergeSource waits until the source can be changed, and all directors agree on it.
func (c *chaos) convergeSource() {
	c.t.Helper()
	directors := c.directors()
	c.until(recovery, "the source is changed", func() bool { return c.write(directors[0], sourceText("last")) == nil })
	c.until(recovery, "all directors have the same source, and one serves it", func() bool {
		holders, _ := c.holdersOf(sourceVIP)
		return len(holders) == 1 && !slices.ContainsFunc(directors, func(name string) bool { return c.served(name) != c.served(directors[0]) })
	})
}

// A director that has missed changes of a source serves what it has, and does not make that win.
func TestOutdatedSource(t *testing.T) {
	simulate(t, func(w *world) {
		w.found([]string{"d1", "d2", "w1"}, "", "default")
		w.must(w.write("d2", sourceText("old")))
		w.shutDown("d2")
		time.Sleep(5 * time.Second)
		w.must(w.write("d1", sourceText("new")))
		w.powerOff("d1")
		w.boot("d2")
		w.awaitServed("old", "d2")
		w.boot("d1")
		w.awaitServed("new", "d1", "d2")
		w.wipe("d1")
		w.boot("d1")
		w.awaitServed("new", "d1", "d2")
	})
}

// The replication of a version takes several requests, which must not each cause a pass.
func TestOnePassForEachVersionOfASource(t *testing.T) {
	simulate(t, func(w *world) {
		w.found([]string{"d1", "d2", "w1"}, "", "default")
		w.must(w.write("d1", sourceText("first")))
		w.awaitServed("first", "d1", "d2")
		passes := func(name string) uint64 {
			st, err := w.director(name).Controller.Status(w.t.Context())
			w.must(err)
			return st.Reconcile.Passes
		}
		// Each round lasts until the same time after the next tick.
		time.Sleep(spec.DefaultReconcileInterval)
		for _, through := range []string{"d1", "d2"} {
			end, before := time.Now().Add(spec.DefaultReconcileInterval), map[string]uint64{"d1": passes("d1"), "d2": passes("d2")}
			w.must(w.write(through, sourceText("through-"+through)))
			time.Sleep(time.Until(end))
			for name, n := range before {
				if got := passes(name) - n - 1; got != 1 {
					w.t.Errorf("a write through %s causes %d passes on %s", through, got, name)
				}
			}
		}
	})
}

func TestSourceAndSpecificationAreSeparate(t *testing.T) {
	simulate(t, func(w *world) {
		w.found([]string{"d1", "d2", "w1"}, "", "default")
		s := w.director("d2").Specification
		for n := range 60 {
			w.must(w.write("d2", sourceText(fmt.Sprint("s", n))))
		}
		if n := s.Log().Len(); n != 1 {
			w.t.Errorf("the specification has %d versions", n)
		}
		own := strings.Replace(site("default"), "services: []", "services: [{name: web, address: 192.0.2.100, port: 80, real_servers: []}]", 1)
		w.must(w.edit("d1", func(string) string { return own }))
		w.awaitServed("web s59", "d1", "d2")

		drained := strings.Replace(own, "real_servers: []", "real_servers: [{address: 10.1.0.1, drain: true}]", 1)
		out, err := s.Submit(w.t.Context(), "", admin.Change{Content: drained}, "")
		if err != nil || !slices.Contains(out.Outages, "10.1.0.1 is drained, but still gets connections from source k8s") {
			w.t.Errorf("a drain: %+v, %v", out, err)
		}

		for _, text := range []string{
			own[:strings.Index(own, "sources:")],
			strings.Replace(own, "128/26", "192/26", 1),
			strings.Replace(own, "name: web", "name: s59", 1),
			strings.Replace(own, "192.0.2.100, port", "192.0.2.130, port", 1),
		} {
			_, err := s.Submit(w.t.Context(), "", admin.Change{Content: text}, "")
			if refused, ok := errors.AsType[*admin.Error](err); !ok || refused.Status != 400 || !strings.Contains(refused.Text, "source k8s") {
				w.t.Errorf("%s: %v", text, err)
			}
		}

		taken := strings.Replace(own, "}]\nservices", "}, 192.0.2.130, 192.0.2.131]\nservices", 1)
		w.must(w.edit("d1", func(string) string { return taken })) // with force
		w.awaitServed("web", "d1", "d2")
		const warning = "service s59 of source k8s is not served: the specification uses 192.0.2.130"
		if got := w.warnings("d2"); !slices.Contains(got, warning) {
			w.t.Errorf("warnings: %q", got)
		}
		for _, name := range []string{"d1", "d2"} {
			refused, ok := errors.AsType[*admin.Error](w.write(name, "vips: [192.0.2.131, 192.0.2.132]\nservices: []"))
			if !ok || refused.Code != admin.AddressInUse || fmt.Sprint(refused.Addresses) != "[192.0.2.131]" {
				w.t.Errorf("through %s: %+v", name, refused)
			}
			if why := w.director(name).Eligibility.why("default"); why != "" {
				w.t.Errorf("%s is not eligible: %s", name, why)
			}
		}
		w.must(w.edit("d1", func(string) string { return own }))
		w.awaitServed("web s59", "d1", "d2")
	})
}
