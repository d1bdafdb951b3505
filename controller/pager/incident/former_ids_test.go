package incident

import (
	"regexp"
	"slices"
	"testing"

	"github.com/drover-lb/drover/internal/problem"
)

// fileOf010 has a dead port and a failed server, as release 0.10 stores them.
const fileOf010 = `[
{"key":"outage/vip/10.0.0.100","severity":"critical","title":"port 25","opened":"2026-01-31T11:00:00Z","revision":5,"message":5,
 "author":"d1","delivered":["pager"],"problems":[
 {"id":"outage/vip/10.0.0.100","code":"port_down","severity":"critical","vip":"10.0.0.100"}]},
{"key":"host/mx1","severity":"degraded","title":"mx1","opened":"2026-01-31T11:00:00Z","revision":6,"message":6,
 "author":"d1","delivered":["pager"],"problems":[
 {"id":"server server_down mx1","code":"server_down","severity":"degraded","subject":"mx1","service":"mail","server":"mx1"}]}]`

var noMail = problem.PortDown.New(problem.Details{VIP: webVIP, Port: 25, WholePort: true})

func TestIncidentsOf010KeepTheirKeys(t *testing.T) {
	s := newSite(t)
	s.start(s.d1, []byte(fileOf010))
	s.start(s.d2, []byte(fileOf010))
	s.active = "d2"
	s.run(600, noMail, down("mx1"))
	s.expect()
	s.run(60, noMail, down("mx1"), vipDown(webVIP))
	s.expect("d2 open outage/vip/10.0.0.100/2")
	s.run(60, noMail)
	s.expect("d2 resolved outage/vip/10.0.0.100/2", "d1 resolved host/mx1")
	s.run(60)
	s.expect("d1 resolved outage/vip/10.0.0.100")
}

// After a downgrade, release 0.10 finds the problems of an incident by these IDs.
func TestWatchesHaveTheIDsOf010(t *testing.T) {
	s := newSite(t)
	s.run(60, noMail, down("mx1"))
	var got []string
	for _, in := range s.d1.ledger.open() {
		got = append(got, in.Problems[0].ID)
	}
	if want := []string{"outage/vip/10.0.0.100", "server server_down mx1"}; !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}

// Release 0.10 drops the fields that distinguish the watches of two ports.
func TestTwoPortsKeepTheirIncidentsThrough010(t *testing.T) {
	noWeb := problem.PortDown.New(problem.Details{VIP: webVIP, Port: 80, WholePort: true})
	s := newSite(t)
	s.run(60, noMail)
	s.run(60, noMail, noWeb)
	s.sent = nil
	for _, d := range []*director{s.d1, s.d2} {
		s.start(d, regexp.MustCompile(`,"(finding|port)":[^,}]*`).ReplaceAll(encodeFile(d.stored()), nil))
		d.published = nil
	}
	s.run(60, noMail, noWeb)
	s.expect()
	s.run(60, noMail)
	s.expect("d1 resolved outage/port/10.0.0.100:80")
}

func TestAbsentProblemOf010HidesNoLargerLoss(t *testing.T) {
	s := newSite(t)
	s.start(s.d1, []byte(fileOf010))
	s.start(s.d2, []byte(fileOf010))
	s.run(60, vipDown(webVIP), down("mx1"))
	s.expect("d1 open outage/vip/10.0.0.100/2")
}
