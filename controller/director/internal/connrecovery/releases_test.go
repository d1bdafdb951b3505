package connrecovery

import (
	"testing"
	"time"

	"github.com/drover-lb/drover/cluster/gossip"
)

func TestResetsAreSuppressedUntilThereIsASuccessor(t *testing.T) {
	simulate(t, func(s *site) {
		d1, d2 := s.director("d1"), s.director("d2")
		expect := func(when string, want bool) {
			time.Sleep(settles)
			time.Sleep(2 * vacancyInterval)
			if got := d1.suppresses("default", 2*vacancyInterval); got != want {
				s.t.Errorf("%s: resets are suppressed: %t, want %t", when, got, want)
			}
		}
		expect("after a start, while no director holds the group", true)
		d1.SetRole("default", true, 1)
		expect("while d1 holds the group", false)
		d1.SetRole("default", false, 1)
		expect("while no director holds it", true)
		d2.announce(gossip.Director{Active: []string{"default"}})
		expect("when d2 holds it", false)
	})
}
