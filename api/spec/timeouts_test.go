package spec

import (
	"strings"
	"testing"
	"time"

	"github.com/drover-lb/drover/ipvs"
)

func TestTimeouts(t *testing.T) {
	parse := func(text string) (*File, error) { return ParseSpec("s", []byte("vips: []\nservices: []\n"+text)) }
	f, err := parse("timeouts: {tcp: 1h, udp: 30s}\n")
	if want := (ipvs.Timeouts{TCP: time.Hour, UDP: 30 * time.Second}); err != nil || f.Spec.Timeouts != want {
		t.Fatalf("%+v, %v", f, err)
	}
	written := f.Format()
	again, err := ParseSpec("s", written[strings.Index(string(written), "vips:"):])
	if err != nil || !again.Spec.Equal(&f.Spec) {
		t.Errorf("written as %s: %v", written, err)
	}
	none, err := parse("")
	if err != nil || none.Spec.Equal(&f.Spec) || none.Spec.Hash() == f.Spec.Hash() || strings.Contains(string(none.Format()), "timeouts") {
		t.Errorf("without: %s, %v", none.Format(), err)
	}
	if got := strings.Join(Compare(&none.Spec, &f.Spec), "\n"); got != "+ timeouts: {tcp: 1h, udp: 30s}" {
		t.Error(got)
	}
	for text, want := range map[string]string{
		"timeouts: {tcp: 1500ms}\n": "s:3:17: timeouts: tcp: 1500ms must be whole seconds",
		"timeouts: {udp: 0s}\n":     "s:3:17: timeouts: udp: ",
		"timeouts: {fin: 1s}\n":     `s:3:12: timeouts: unknown field "fin"`,
	} {
		if _, err := parse(text); err == nil || !strings.HasPrefix(err.Error(), want) {
			t.Errorf("%s%v, want %s", text, err, want)
		}
	}
}
