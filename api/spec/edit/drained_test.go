package edit

import (
	"testing"

	"github.com/drover-lb/drover/api/spec"
)

func TestDrainedServersOfDistributors(t *testing.T) {
	const text = "vips: [] # none\nservices: []\nlisteners: [{address: 0.0.0.0, port: 80}] # all\npools: [{name: app, port: 80}]\nroutes: [{pool: app}]"
	set := func(names ...string) Change {
		return func(s *spec.Spec) error {
			s.Distribution.Drained = names
			return nil
		}
	}
	step := text
	for _, row := range []struct {
		names []string
		want  string
	}{
		{[]string{"web1"}, text + "\ndrained: [web1]\n"},
		{[]string{"web1", "web2"}, text + "\ndrained: [web1, web2]\n"},
		{[]string{"web2"}, text + "\ndrained: [web2]\n"},
		{nil, text + "\n"},
	} {
		out, err := Apply([]byte(step), set(row.names...))
		if err != nil {
			t.Fatal(err)
		}
		if step = string(out.Text); step != row.want || out.Rewritten {
			t.Errorf("%q: got\n%s\nwant\n%s", row.names, step, row.want)
		}
	}
}
