package realserver

import (
	"net/netip"
	"time"
)

// vip is the state of one VIP.
type vip struct {
	addr      netip.Addr
	bound     bool // state in the previous pass
	phase     Phase
	reason    string
	verdicts  verdicts        // for the links on which it was tested
	elsewhere map[string]bool // other devices that have the VIP; true if this host answers there
	own       string          // the device that has no other address: the VIP is this host's own address there
	tries     int
	bindAt    time.Time // earliest time of the next attempt to bind it, after this host answered for it
	proveAt   time.Time // earliest time of the next proof
}

// retry makes the next pass try the VIP again, regardless of earlier results.
func (v *vip) retry() { v.bindAt, v.proveAt, v.tries = time.Time{}, time.Time{}, 0 }

// awaitsProof reports whether the VIP is bound, and may be tested now.
func (v *vip) awaitsProof() bool { return v.bound && due(v.proveAt) }

func due(t time.Time) bool { return !time.Now().Before(t) }

// backoff counts an attempt and returns the time of the next one.
func (v *vip) backoff(first, most time.Duration) time.Time {
	d := min(first<<min(v.tries, 20), max(first, most))
	v.tries++
	return time.Now().Add(d)
}
