package sessions

import (
	"log/slog"
	"strings"
	"testing"

	"github.com/drover-lb/drover/controller/speaker"
)

// The reason that a router gave is reported until there is a new one: afterwards, bird and FRR close or refuse connections without a reason.
func TestReasonIsKept(t *testing.T) {
	r := newReasons(slog.DiscardHandler)
	log, cfg := slog.New(r).With("Key", self.String()), configuration(65001, 65000, "", speaker.Route{Prefix: vip})
	log.Info(saidReceived, "Code", 6, "Subcode", 2, "Communicated-Reason", "line card replacement")
	for _, step := range []struct {
		message, err, want string
	}{
		{saidClosed, "EOF", "line card replacement"},
		{saidConnect, "dial tcp 10.0.0.1:179: connect: connection refused", "line card replacement"},
		{saidConnect, "dial tcp 10.0.0.1:179: connect: no route to host", "unreachable: no route to host"},
		{saidConnect, "dial tcp 10.0.0.1:179: connect: connection refused", "connection refused"},
	} {
		log.Info(step.message, "Error", step.err)
		if got := r.why(cfg, &cfg.Peers[0]); !strings.Contains(got.text, step.want) {
			t.Errorf("after %s: %q, want %q", step.err, got.text, step.want)
		}
	}
}

func TestWordsOfNotifications(t *testing.T) {
	for want, x := range map[string]reason{
		"administrative shutdown: line card replacement": {code: 6, subcode: 2, text: "line card replacement"},
		"cease (error 6/0)": {code: 6},
		"error 9/1":         {code: 9, subcode: 1},
	} {
		if got := words(&x); got != want {
			t.Errorf("%q, want %q", got, want)
		}
	}
}
