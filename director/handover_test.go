package director

import (
	"strings"
	"testing"

	"github.com/drover-lb/drover/cluster/election"
	"github.com/drover-lb/drover/internal/gossip"
)

// Handover requests to d1, one of the directors d1, d2 and d3.
func TestNextStep(t *testing.T) {
	active := election.Status{Role: election.Active, Eligible: true, Holder: "d1"}
	standby := election.Status{Eligible: true, Holder: "d2", Waiting: "d2 has the lease"}
	unfit := election.Status{Holder: "d2", Ineligible: "maintenance"}
	for _, tc := range []struct {
		name        string
		h           gossip.Handover
		st          election.Status
		noSuccessor string
		do          handoverStep
		who         string
		err         string
	}{
		{"to itself, which is active", gossip.Handover{To: "d1"}, active, "", noStep, "", ""},
		{"to itself", gossip.Handover{To: "d1"}, standby, "", takeOver, "", ""},
		{"to itself, as another one asks", gossip.Handover{To: "d1", Forwarded: true}, standby, "", takeOver, "", ""},
		{"to itself, which cannot", gossip.Handover{To: "d1"}, unfit, "", noStep, "", "d1 is not eligible for group g (maintenance)"},
		{"to another one", gossip.Handover{To: "d3"}, standby, "", askOther, "d3", ""},
		{"to another one, from here", gossip.Handover{To: "d3"}, active, "", askOther, "d3", ""},
		{"to anybody, from here", gossip.Handover{}, active, "", stepDown, "", ""},
		{"to any, without a successor", gossip.Handover{}, active, "d2 is not eligible: maintenance", noStep, "", "d2 is not eligible: maintenance; to leave the group without a director"},
		{"to anybody, from the active one", gossip.Handover{}, standby, "", askOther, "d2", ""},
		{"forwarded to the wrong director", gossip.Handover{Forwarded: true}, standby, "", noStep, "", "d1 is no longer the active director of group g"},
		{"no active director", gossip.Handover{}, election.Status{Eligible: true}, "", noStep, "", "no director is active for group g"},
		{"it was active before it was started again", gossip.Handover{}, election.Status{Eligible: true, Holder: "d1"}, "", noStep, "", "no director is active for group g"},
	} {
		step, target, err := nextStep(&tc.h, &tc.st, "d1", "g", tc.noSuccessor)
		text := ""
		if err != nil {
			text = err.Error()
		}
		if step != tc.do || target != tc.who || !strings.HasPrefix(text, tc.err) || (tc.err == "") != (err == nil) {
			t.Errorf("%s: %d %q %v", tc.name, step, target, err)
		}
	}
}
