package director

import (
	"strings"
	"testing"

	"github.com/drover-lb/drover/cluster/election"
)

func TestVoterChange(t *testing.T) {
	const before, after = "d1,d2,web1", "d1,d2,web2"
	inForce := election.VoterList{Epoch: 7, Step: 1, Old: before, New: before}
	for _, test := range []struct {
		name   string
		list   election.VoterList
		wanted map[string]string
		holder string
		want   string // the descriptions, separated by "; "
	}{
		{"all alike", inForce, map[string]string{"d1": before, "d2": before, "web1": before}, "d1", ""},
		{"one new node", inForce, map[string]string{"d1": before, "d2": before, "web1": before, "web2": after}, "d1",
			"voters in force are d1, d2, web1; the file of web2 names d1, d2, web2: they change when the files of most voters, old and new, agree"},
		{"the active director is left", inForce, map[string]string{"d1": before, "d2": after, "web1": after, "web2": after}, "d1",
			"voters in force are d1, d2, web1; the file of d2, web1, web2 names d1, d2, web2: the change waits for d1, which is active: run drover restart there"},
		{"about to change", inForce, map[string]string{"d1": after, "d2": after, "web2": after}, "d1",
			"voters in force are d1, d2, web1; the file of d1, d2, web2 names d1, d2, web2"},
		{"no active director", inForce, map[string]string{"d1": after}, "", "voters in force are d1, d2, web1; the file of d1 names d1, d2, web2: a director must be active to change them; if most voters in force are lost for good, run drover voters force"},
		{"changing", election.VoterList{Epoch: 8, Step: 1, Old: before, New: after}, nil, "d1",
			"the voters are changing: a director needs a majority of d1, d2, web1 and of d1, d2, web2"},
	} {
		if got := strings.Join(voterChange(test.list, test.wanted, test.holder), "; "); got != test.want {
			t.Errorf("%s: %q, want %q", test.name, got, test.want)
		}
	}
}
