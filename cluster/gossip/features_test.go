package gossip

import (
	"log/slog"
	"regexp"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/drover-lb/drover/cluster"
	"github.com/drover-lb/drover/cluster/clustertest"
	"github.com/drover-lb/drover/internal/testutil/logtest"
	"github.com/drover-lb/drover/internal/testutil/runtest"
)

func TestLogNamesDistributors(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var (
			net clustertest.Network
			log logtest.Buffer
		)
		t.Cleanup(func() { time.Sleep(time.Minute) }) // memberlist ends its probes after the nodes have stopped
		o := options(t)
		for _, node := range []struct {
			name    string
			options cluster.Options
		}{
			{"d1", Options(o, cluster.Director, slog.New(slog.NewTextHandler(&log, nil)), nil)},
			{"proxy", DistributorOptions(o, quiet, nil)},
			{"voter", Options(o, cluster.Witness, quiet, nil)},
		} {
			x := node.options
			x.Name, x.Transport, x.Seeds = node.name, net.Host(node.name), []string{"10.0.0.1"}
			n, err := cluster.New(x)
			if err != nil {
				t.Fatal(err)
			}
			runtest.Start(t, n.Run)
		}
		time.Sleep(10 * time.Second)
		for _, want := range []string{"name=proxy .* role=distributor", "name=voter .* role=witness"} {
			if !regexp.MustCompile(want).MatchString(log.String()) {
				t.Errorf("the log lacks %q:\n%s", want, log.String())
			}
		}
		for line := range strings.Lines(log.String()) {
			if strings.Count(line, " component=") != 1 {
				t.Errorf("want one component in %q", line)
			}
		}
	})
}
