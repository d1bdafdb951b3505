package splice

import (
	"testing"
	"time"
)

func TestOneConnectionTriesAServerWhoseRepliesWereLost(t *testing.T) {
	now := time.Now()
	s := serverState{lost: failureLimit, nextTrial: now.Add(lostPause)}
	if s.admit(now) {
		t.Error("a connection is spliced during the pause")
	}
	now = now.Add(lostPause)
	if !s.admit(now) || s.admit(now) {
		t.Error("want exactly one connection after the pause")
	}
}
