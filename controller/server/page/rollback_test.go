package page

import (
	"strings"
	"testing"

	"github.com/drover-lb/drover/api"
)

// A request affects the change that it names, or is rejected.
func TestRollbackTarget(t *testing.T) {
	history := []api.Entry{{Version: "1.6", Drain: true}, {Version: "1.5", Drain: true}, {Version: "1.4"}, {Version: "1.3", Drain: true},
		{Version: "1.2"}, {Version: "1.1"}}
	for _, tc := range []struct {
		request changeRequest
		history []api.Entry
		want    string
	}{
		{changeRequest{Undo: "1.6", Version: "1.5"}, history, "version 1.6 only changes drains"},
		{changeRequest{Version: "1.3"}, history, "version 1.3 only changes drains"},
		{changeRequest{Undo: "1.4"}, history, "restores 1.2"},
		{changeRequest{Undo: "1.2"}, history, `"1.2" is not the latest change`},
		{changeRequest{Undo: "9.9"}, nil, `"9.9" is not the latest change`},
		{changeRequest{Undo: "1.4"}, history[:4], "no version before 1.4"},
		{changeRequest{Version: "1.1"}, history, "restores 1.1"},
		{changeRequest{Version: "9.9"}, history, "not an earlier version"},
	} {
		var got string
		if at, err := rollbackTarget(tc.history, &tc.request); err != nil {
			got = err.Error()
		} else {
			got = "restores " + tc.history[at].Version
		}
		if !strings.Contains(got, tc.want) {
			t.Errorf("%+v: %s, want %s", tc.request, got, tc.want)
		}
	}
}
