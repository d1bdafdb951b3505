package configcheck

import (
	"github.com/drover-lb/drover/api/agentconf"
	"github.com/drover-lb/drover/api/doctor/kernelfeatures"
	"github.com/drover-lb/drover/internal/daemon"
)

// checked returns the further checks of a file that has no errors.
func checked(f *agentconf.Config) *daemon.Checked {
	return &daemon.Checked{
		Obstacles:   func(bool) []string { return daemon.ClusterObstacles(f.Cluster) },
		Unsupported: func() []string { return unsupported(f) },
	}
}

// unsupported describes the features of a file that the kernel lacks.
func unsupported(f *agentconf.Config) (out []string) {
	k := kernelfeatures.Running()
	gaps := k.ARPTest()
	if f.Tunnels != nil {
		gaps = append(gaps, k.Agent(f.Tunnels.List)...)
	}
	for _, g := range gaps {
		out = append(out, g.String())
	}
	return out
}
