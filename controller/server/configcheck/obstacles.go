package configcheck

import (
	"github.com/drover-lb/drover/api/doctor/kernelfeatures"
	"github.com/drover-lb/drover/controller/director"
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

// CheckStored returns the unenforceable restrictions of the stored specification, if the file makes the director serve that.
func (c *Checker) CheckStored(path string) error {
	f, err := Load(path, c.DataDir)
	if err != nil || !f.Replicated {
		return err
	}
	stored, err := director.LoadStored(c.DataDir)
	if err != nil {
		return nil // the director fetches it from the others
	}
	return stored.Warnings.Refusal()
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
