package siteview

import (
	"testing"
	"time"

	"github.com/drover-lb/drover/internal/notify"
	"github.com/drover-lb/drover/internal/problem"
)

func TestFailingSinkIsSharedAfter5Minutes(t *testing.T) {
	now := time.Now()
	got := failingSinks("d1", []notify.Status{
		{Name: "works"},
		{Name: "mail", Failing: now.Add(-4 * time.Minute)},
		{Name: "pager", Failing: now.Add(-5 * time.Minute), Error: "status 404"},
	}, now)
	if len(got) != 1 || got[0].Text != "d1: notifications to pager are failing" || got[0].Severity != problem.Notice {
		t.Errorf("got %+v", got)
	}
}
