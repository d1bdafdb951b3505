package balance

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/drover-lb/drover/internal/conf/distconf"
)

// BenchmarkLeastConn measures a request that ends and one that begins. busy is the number of active requests per 100 servers.
func BenchmarkLeastConn(b *testing.B) {
	for _, servers := range []int{8, 1000} {
		for _, busy := range []int{0, 50, 95, 1000} {
			b.Run(fmt.Sprintf("servers=%d/busy=%d", servers, busy), func(b *testing.B) {
				p := New(pool(distconf.LeastConn, slices.Repeat([]int{1}, servers)...), nil)
				b.ReportAllocs()
				b.RunParallel(func(pb *testing.PB) {
					k, active := p.Picker(), make([]int, max(servers*busy/100, 1))
					for j := range active {
						active[j], _ = k.Pick(0, rand.Uint64(), 0, -1)
					}
					for pb.Next() {
						j := rand.IntN(len(active))
						p.Done(active[j], Good, 0)
						active[j], _ = k.Pick(0, rand.Uint64(), 0, -1)
					}
				})
			})
		}
	}
}
