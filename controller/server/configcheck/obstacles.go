package configcheck

import (
	"github.com/drover-lb/drover/api/doctor/kernelfeatures"
	"github.com/drover-lb/drover/internal/daemon"
)

// Obstacles returns why the director cannot start on this host with a file that has no errors.
func (c *Checker) Obstacles(path string, _ bool) []string {
	f, err := Load(path, c.DataDir)
	if err != nil {
		return []string{err.Error()}
	}
	return daemon.ClusterObstacles(f.Cluster)
}

// Unsupported describes the features of a file that the kernel lacks.
func (c *Checker) Unsupported(path string) (out []string) {
	f, err := Load(path, c.DataDir)
	if err != nil {
		return nil
	}
	for _, g := range kernelfeatures.Running().Director(f) {
		out = append(out, g.String())
	}
	return out
}
