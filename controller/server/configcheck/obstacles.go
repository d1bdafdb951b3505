package configcheck

import (
	"github.com/drover-lb/drover/api/doctor/kernelfeatures"
	"github.com/drover-lb/drover/api/spec"
	"github.com/drover-lb/drover/controller/director"
	"github.com/drover-lb/drover/internal/daemon"
)

// checked returns the further checks of a file that has no errors.
func (c *Checker) checked(f *spec.File) *daemon.Checked {
	return &daemon.Checked{
		Obstacles:   func(bool) []string { return daemon.ClusterObstacles(f.Cluster) },
		Stored:      func() error { return c.checkStored(f) },
		Harm:        func() error { return c.checkRevivedLimits(f) },
		Unsupported: func() []string { return unsupported(f) },
	}
}

// checkStored returns the unenforceable restrictions of the stored specification, if the file makes the director serve that.
func (c *Checker) checkStored(f *spec.File) error {
	if !f.Replicated {
		return nil
	}
	stored, err := director.LoadStored(c.DataDir)
	if err != nil {
		return nil // the director fetches it from the others
	}
	return stored.Warnings.Refusal()
}

// unsupported describes the features of a file that the kernel lacks.
func unsupported(f *spec.File) (out []string) {
	for _, g := range kernelfeatures.Running().Director(f) {
		out = append(out, g.String())
	}
	return out
}
