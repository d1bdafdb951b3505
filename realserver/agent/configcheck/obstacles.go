package configcheck

import (
	"github.com/drover-lb/drover/api/doctor/kernelfeatures"
	"github.com/drover-lb/drover/internal/daemon"
)

// Obstacles returns why the agent cannot start on this host with a file that has no errors.
func Obstacles(path string, _ bool) []string {
	f, err := Load(path)
	if err != nil {
		return []string{err.Error()}
	}
	return daemon.ClusterObstacles(f.Cluster)
}

// Unsupported describes the features of a file that the kernel lacks.
func Unsupported(path string) (out []string) {
	f, err := Load(path)
	if err != nil {
		return nil
	}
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
