package configcheck

import "github.com/drover-lb/drover/cmd/internal/daemon"

// Obstacles returns why the director cannot start on this host with a file that has no errors.
func Obstacles(path string, _ bool) []string {
	f, err := Load(path)
	if err != nil {
		return []string{err.Error()}
	}
	return daemon.ClusterObstacles(f.Cluster)
}
