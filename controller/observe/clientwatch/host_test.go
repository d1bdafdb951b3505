package clientwatch

import "testing"

func TestEnabled(t *testing.T) {
	if !enabled("kernel.pid_max") || enabled("net.ipv4.conf.missing0.rp_filter") {
		t.Error("a setting that is never 0 is disabled, or a missing one is enabled")
	}
}
