package incident

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/drover-lb/drover/internal/notify"
)

func TestEventsThatNoPagerHasSent(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		e := &notify.Event{Time: time.Now()}
		AwaitStored(t.Context(), e)
		if waited := time.Since(e.Time); waited > 0 {
			t.Errorf("it has waited for %s", waited)
		}
		if Retract(e) {
			t.Error("it is retracted")
		}
	})
}

func TestIncidentThatWasConfirmedMeanwhileStays(t *testing.T) {
	for _, tentative := range []bool{true, false} {
		p, sent := &Pager{desk: newDesk("d1", nil)}, incident{Key: "a", Opened: time.Now(), Tentative: true}
		p.desk.ledger.incidents[sent.Key] = &incident{Key: sent.Key, Opened: sent.Opened, Tentative: tentative}
		Retract(&notify.Event{Key: sent.Key, Mark: mark{incident: sent, pager: p}})
		if gone := p.desk.ledger.incidents[sent.Key] == nil; gone != tentative {
			t.Errorf("tentative: %t; forgotten: %t", tentative, gone)
		}
	}
}
