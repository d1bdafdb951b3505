package plan

import (
	"fmt"
	"testing"

	"github.com/drover-lb/drover/api/spec"
)

// BenchmarkChange measures the steps of a change that need no kernel: planning, and the director's parsing of the result.
func BenchmarkChange(b *testing.B) {
	for _, size := range [][2]int{{50, 10}, {500, 100}, {maxServices, maxServers / maxServices}} {
		in := site()
		in.Nodes, in.Ranges, in.Networks = nil, prefixes("10.0.128.0/17"), prefixes("10.0.0.0/16")
		for i := range size[0] {
			in.add(fmt.Sprint("s", i), "")
		}
		for i := range size[1] {
			in.Nodes = append(in.Nodes, node(fmt.Sprint("n", i), fmt.Sprint("10.0.1.", i+1)))
		}
		in.Content = Make(in).Content
		name := fmt.Sprintf("%d Services on %d nodes/", size[0], size[1])
		b.Run(name+"plan", func(b *testing.B) {
			for b.Loop() {
				Make(in)
			}
		})
		b.Run(name+"parse", func(b *testing.B) {
			for b.Loop() {
				if f, err := spec.ParseSource("", []byte(in.Content), nil); err != nil || len(f.Spec.Services) != size[0] {
					b.Fatal("not all Services fit:", err)
				}
			}
		})
	}
}
