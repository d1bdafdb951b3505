package shortcut

import (
	"log/slog"
	"testing"

	"github.com/drover-lb/drover/api/spec"
)

func TestStatusReportsWhetherTheFirewallIsRespected(t *testing.T) {
	for _, tc := range []struct {
		name  string
		input *snapshot
		want  bool
	}{
		{"on", &snapshot{file: new(spec.File)}, true},
		{"always", &snapshot{file: &spec.File{Director: spec.Options{ShortcutAlways: true}}}, false},
		{"turned off during a refresh", nil, false},
	} {
		var got *Status
		s := &Shortcut{log: slog.New(slog.DiscardHandler), observe: func(st *Status) { got = st }}
		s.input.Store(tc.input)
		s.report(new(Status))
		if got.RespectsFirewall != tc.want {
			t.Errorf("%s: got %+v", tc.name, got)
		}
	}
}
