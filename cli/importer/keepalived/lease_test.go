package keepalived

import (
	"testing"
	"time"
)

func TestLeaseIsThreeAdverts(t *testing.T) {
	const ms = time.Millisecond
	for value, want := range map[string]time.Duration{"1": 0, "1.0": 0, "x": 0, "2": 6000 * ms, "0.1": 300 * ms, "0.01": 100 * ms,
		"255": time.Minute} {
		f, text := directorFile(t, vrrpInstance("A", 1, "advert_int "+value+"\n"))
		if c := f.Cluster; c.ExplicitLease != (want > 0) || want > 0 && c.Lease != want {
			t.Errorf("advert_int %s: the lease is %v, want %v:\n%s", value, c.Lease, want, text)
		}
	}
}
