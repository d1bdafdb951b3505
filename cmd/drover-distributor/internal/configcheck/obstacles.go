package configcheck

import (
	"github.com/drover-lb/drover/cmd/internal/daemon"
	"github.com/drover-lb/drover/distributor/config"
	"github.com/drover-lb/drover/distributor/proxy"
)

// Obstacles returns why the distributor cannot start on this host with a file that has no errors.
func Obstacles(path string, _ bool) []string {
	f, err := config.Load(path)
	if err != nil {
		return []string{err.Error()}
	}
	out := daemon.ClusterObstacles(f.Cluster)
	if err := proxy.Check(f); err != nil {
		out = append(out, err.Error())
	}
	return out
}
