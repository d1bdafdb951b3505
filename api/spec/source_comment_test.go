package spec

import "testing"

func TestCommentOfASourceResetsConnectionsOfLostHosts(t *testing.T) {
	const content = `{vips: [10.0.0.1], services: [
{name: a, address: 10.0.0.1, port: 1, checks: tcp, health: {on_fail: weight_0}, real_servers: &all [10.0.0.2]},
{name: b, address: 10.0.0.1, port: 2, checks: tcp, health: {on_fail: remove}, real_servers: *all}]}
`
	var p SourceParser
	for _, row := range []struct {
		content string
		want    ResetRule
	}{
		{content, ResetNever},
		{"# other\n" + resetComment + content, ResetIfLost},
		{content + resetComment, ResetNever},
	} {
		f, err := p.Parse("source", []byte(row.content), nil)
		if err != nil {
			t.Fatal(err)
		}
		if a, b := f.Spec.Services[0].Resets(), f.Spec.Services[1].Resets(); a != row.want || b != ResetAlways {
			t.Errorf("%s: got the rules %d and %d", row.content, a, b)
		}
	}
}
