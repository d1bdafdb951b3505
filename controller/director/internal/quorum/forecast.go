package quorum

import (
	"fmt"
	"net/netip"
	"slices"
	"strings"

	"github.com/drover-lb/drover/cluster/election"
	"github.com/drover-lb/drover/cluster/gossip"
	"github.com/drover-lb/drover/internal/problem"
)

// HasMajority reports whether the selected voters are a majority of a list, and during a change also of the former one.
func HasMajority(l election.VoterList, selected func(voter string) bool) bool {
	for _, list := range []string{l.Old, l.New} {
		names := strings.Split(list, ",")
		if total := len(names); 2*len(slices.DeleteFunc(names, selected)) >= total {
			return false
		}
	}
	return true
}

func votersOf(l election.VoterList) []string {
	return slices.Compact(slices.Sorted(strings.SplitSeq(l.Old+","+l.New, ",")))
}

// forecast predicts the election of a group after the loss of a host.
type forecast struct {
	holder    string
	voters    election.VoterList
	directors []string // that are alive
	alive     func(node string) bool
	quorums   map[string]gossip.Quorum   // by director
	gateways  map[string]gossip.Gateways // by voter
	held      func(netip.Addr) bool      // whether an address is a VIP of the holder
}

// obstacle is the reason why a live voter would not vote for a director.
type obstacle struct{ cause, fix string }

func (f *forecast) obstacle(director, voter string) (o obstacle) {
	switch q := f.quorums[director]; {
	case q.Missing[voter] == election.NoResponse:
		return obstacle{voter + " does not respond to the requests of " + director + " for its vote",
			"allow UDP on the cluster port between " + voter + " and " + director}
	case q.Missing[voter] != "":
		return obstacle{fmt.Sprintf("%s ignores the vote of %s, which %s", director, voter, q.Missing[voter]),
			"give all nodes the same cluster settings, and restart those that differ"}
	case director == f.holder:
		return o
	case q.Outdated:
		return obstacle{"the voters would reject " + director + ", which lacks the newest version of the specification",
			"check the disk of " + director + ", and TCP on its cluster port"}
	}
	for _, path := range [][2]string{{voter, director}, {director, voter}} {
		if hop, ok := f.gateways[path[0]][path[1]]; ok && f.held(hop) {
			return obstacle{fmt.Sprintf("the next hop of voter %s to %s is the VIP %s", path[0], path[1], hop),
				fmt.Sprintf("give %s a route to %s that uses no VIP", path[0], path[1])}
		}
	}
	return o
}

// without returns the obstacles that would leave the group without a director after the loss of a host. It returns none if too few
// nodes are alive in the first place, which is a problem of its own.
func (f *forecast) without(lost string) (out []obstacle) {
	remains := func(node string) bool { return node != lost && f.alive(node) }
	if !HasMajority(f.voters, remains) {
		return nil
	}
	for _, d := range f.directors {
		votes := func(voter string) bool {
			o := f.obstacle(d, voter)
			if remains(voter) && o.cause != "" && !slices.Contains(out, o) {
				out = append(out, o)
			}
			return remains(voter) && o.cause == ""
		}
		if d != lost && HasMajority(f.voters, votes) {
			return nil
		}
	}
	return out
}

// lacksSuccessor reports whether no standby could keep a lease during a restart of the holder. Routes through a VIP do not count,
// because the holder hands it over first.
func (f *forecast) lacksSuccessor() bool {
	planned := *f
	planned.gateways = nil
	return len(planned.without(f.holder)) > 0
}

// problems returns a problem for each host whose loss would end the service.
func (f *forecast) problems() (out []problem.Problem) {
	for _, host := range votersOf(f.voters) {
		if list := f.without(host); len(list) > 0 && f.alive(host) {
			var causes []string
			for _, o := range list {
				causes = append(causes, o.cause)
			}
			out = append(out, problem.FailoverAtRisk.New(problem.Details{Node: host, Text: "no director would get a lease if " + host + " failed",
				Cause: strings.Join(causes, "; "), Fix: list[0].fix}))
		}
	}
	return out
}
