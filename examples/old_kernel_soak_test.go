//go:build lab && soak

package examples

import "testing"

//test:soak-old-kernel
func TestExamplesOnOldestKernel(t *testing.T) {
	runExamples(t, []string{"one-director", "two-directors", "dual-stack", "several-ports", "tunnels", "surge", "testdata/soak/capabilities"})
}
