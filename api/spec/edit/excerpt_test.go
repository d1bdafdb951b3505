package edit

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/drover-lb/drover/api/spec"
	"github.com/drover-lb/drover/internal/conf"
	"github.com/drover-lb/drover/ipvs"
)

// An excerpt only confirms values that the whole document has as well, with the same new warnings.
func TestExcerptAgrees(t *testing.T) {
	r := rand.New(rand.NewPCG(1, 2))
	excerpts := 0
	for range 300 {
		text := drawn(r)
		old, tree, err := spec.ParseTree("", text)
		if err != nil {
			t.Fatalf("%v\n%s", err, text)
		}
		want := old.Spec.Clone()
		for range 1 + r.IntN(3) {
			s := &want.Services[r.IntN(len(want.Services))]
			switch r.IntN(4) {
			case 0:
				s.RealServers[r.IntN(len(s.RealServers))].Weight = uint32(r.IntN(9))
			case 1:
				s.RealServers = s.RealServers[:1]
			case 2:
				s.Flags, s.Timeout = s.Flags|ipvs.Persistent, 60*(1+uint32(r.IntN(3)))
			case 3:
				s.Drain.Deadline += time.Minute
			}
		}
		out, part := patch(text, tree, &old.Spec, &want)
		warnings, ok := part.confirms(&want)
		if !ok {
			continue
		}
		excerpts++
		read, err := spec.ParseSpec("", out)
		if err != nil || !read.Spec.Equal(&want) {
			t.Fatalf("an excerpt is as wanted, and the whole is not: %v\n%s\nexcerpt:\n%s", err, out, part.text)
		}
		fresh := func(list conf.Errors) (out []string) {
			for _, w := range list {
				if !contains(old.Warnings, w) {
					out = append(out, w.Place+": "+w.Message)
				}
			}
			return out
		}
		if got, want := fresh(warnings), fresh(read.Warnings); !slices.Equal(got, want) {
			t.Errorf("warnings %q, of the whole %q\n%s", got, want, out)
		}
	}
	if excerpts < 100 {
		t.Errorf("%d of 300 changes were confirmed by an excerpt", excerpts)
	}
}

// drawn returns a specification of up to five services in one of several layouts.
func drawn(r *rand.Rand) []byte {
	var b strings.Builder
	b.WriteString("# A comment.\nvips: [192.0.2.10, 192.0.2.11]\nservices:\n")
	indent := strings.Repeat(" ", 2*r.IntN(2))
	for i := range 1 + r.IntN(5) {
		for _, line := range []string{
			fmt.Sprintf("- name: s%d # of them", i), "  address: 192.0.2.10", fmt.Sprintf("  port: %d", 80+i), "  # mh or wrr",
			"  scheduler: " + []string{"wrr", "mh", "sh"}[r.IntN(3)],
		} {
			b.WriteString(indent + line + "\n")
		}
		if r.IntN(2) == 0 {
			b.WriteString(indent + "  real_servers: [10.0.0.11, {name: b, address: 10.0.0.12, weight: 3}]\n")
		} else {
			fmt.Fprintf(&b, "%s  real_servers:\n%[1]s    - 10.0.0.11\n\n%[1]s    - {name: b, address: 10.0.0.12, weight: 3}\n", indent)
		}
	}
	return []byte(b.String())
}
