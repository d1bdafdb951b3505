//test:soak-cluster-race

package store

import (
	"testing"

	"github.com/drover-lb/drover/cluster/gossip"
)

func TestHasSources(t *testing.T) {
	own := map[string]gossip.SourceVersion{"k8s": {Version: "1.3", Acked: "1.2"}}
	for version, want := range map[string]bool{"": false, "1.1": false, "1.2": true, "2.4": true} {
		if got := hasSources(map[string]gossip.SourceVersion{"k8s": {Version: version}}, own); got != want {
			t.Errorf("version %q: got %v, want %v", version, got, want)
		}
	}
}
