package edit

import (
	"strings"
	"testing"

	"github.com/drover-lb/drover/api/spec"
)

func TestMerge(t *testing.T) {
	const file = `vips: [192.0.2.10]
services:
  - {name: web, address: 192.0.2.10, port: 80, scheduler: rr, real_servers: [10.0.0.11, 10.0.0.12]}
  - {name: dns, address: 192.0.2.10, port: 53, protocol: udp, scheduler: rr, real_servers: [10.0.0.21]}
`
	parse := func(text string) *spec.Spec {
		t.Helper()
		f, err := spec.ParseSpec("", []byte(text))
		if err != nil {
			t.Fatal(err)
		}
		return &f.Spec
	}
	// Pairs of old and new text.
	drained := []string{"10.0.0.12]", "{address: 10.0.0.12, drain: true}]"}
	for name, x := range map[string]struct{ edits, changes, want []string }{
		"nothing":                         {nil, nil, nil},
		"an edit":                         {drained, nil, drained},
		"a change of the file":            {nil, drained, drained},
		"both, of the same service":       {drained, []string{"80, scheduler: rr", "80, scheduler: wlc"}, append([]string{"80, scheduler: rr", "80, scheduler: wlc"}, drained...)},
		"both, of the same real server":   {drained, []string{"10.0.0.12]", "{address: 10.0.0.12, weight: 3}]"}, []string{"10.0.0.12]", "{address: 10.0.0.12, weight: 3, drain: true}]"}},
		"a conflict":                      {[]string{"10.0.0.12]", "{address: 10.0.0.12, weight: 2}]"}, []string{"10.0.0.12]", "{address: 10.0.0.12, weight: 3}]"}, []string{"10.0.0.12]", "{address: 10.0.0.12, weight: 3}]"}},
		"a drained server is deleted":     {drained, []string{", 10.0.0.12]", "]"}, []string{", 10.0.0.12]", "]"}},
		"a server added by an edit":       {[]string{"10.0.0.12]", "10.0.0.12, 10.0.0.13]"}, []string{"10.0.0.21]", "10.0.0.22]"}, []string{"10.0.0.12]", "10.0.0.12, 10.0.0.13]", "10.0.0.21]", "10.0.0.22]"}},
		"a server deleted by an edit":     {[]string{", 10.0.0.12]", "]"}, []string{"10.0.0.21]", "10.0.0.22]"}, []string{", 10.0.0.12]", "]", "10.0.0.21]", "10.0.0.22]"}},
		"a VIP that an edited one needed": {[]string{"[192.0.2.10]", "[192.0.2.10, 192.0.2.11]"}, []string{"[192.0.2.10]", "[192.0.2.10, 192.0.2.12]"}, []string{"[192.0.2.10]", "[192.0.2.10, 192.0.2.12, 192.0.2.11]"}},
	} {
		text := func(pairs []string) *spec.Spec { return parse(strings.NewReplacer(pairs...).Replace(file)) }
		got, err := Merge(parse(file), text(x.edits), text(x.changes))
		if want := text(x.want); err != nil || !got.Equal(want) {
			t.Errorf("%s: %v\n%s\nwant\n%s", name, err, got.Format(), want.Format())
		}
	}
	diff := Differences(parse(file), parse(strings.NewReplacer(append(drained, "53, protocol: udp, scheduler: rr", "53, protocol: udp, scheduler: wrr")...).Replace(file)+"timeouts: {tcp: 1h}\n"))
	const want = `+ timeouts: {tcp: 1h}
- service web: real server 10.0.0.12
+ service web: real server {address: 10.0.0.12, drain: true}
- service dns: scheduler: rr
+ service dns: scheduler: wrr`
	if got := strings.Join(diff, "\n"); got != want {
		t.Errorf("differences:\n%s\nwant:\n%s", got, want)
	}
}
