package doctor

import (
	"encoding/json"
	"strings"
	"testing"

	"github.com/drover-lb/drover/api/spec"
)

func TestListOfCommandsWorksAndStaysOnTheHost(t *testing.T) {
	const file = `vips: []
services:
  - {address: 10.0.0.100, port: 80, real_servers: [], checks: {type: script, user: root, command: [/bin/check, 'hunter2 "#, ]', ""]}}
director:
  scripts: true
  script_users: [root]
`
	examine := func(text string) []Finding {
		f, err := spec.Parse("director.yaml", []byte(text))
		if err != nil {
			t.Fatal(err)
		}
		if err := f.Director.PermitChange(new(spec.Spec), &f.Spec); err != nil {
			t.Error(err)
		}
		facts := &Facts{Director: f, Daemons: []Daemon{{Role: Director}}}
		problems := scriptUsers(facts)
		if (len(problems) == 0) != strings.Contains(text, "script_users") {
			t.Errorf("the problems are %v for:\n%s", problems, text)
		}
		return append(problems, Advice(facts)...)
	}
	if found := examine(strings.TrimSuffix(file, "  script_users: [root]\n")); len(found) != 1 || found[0].Private == "" {
		t.Errorf("without script_users: %v", found)
	}
	found := examine(file)
	if sent, _ := json.Marshal(found); len(found) != 1 || strings.Contains(string(sent), "hunter2") {
		t.Fatalf("the findings are %s", sent)
	}
	if left := examine(file + found[0].Private); len(left) > 0 {
		t.Errorf("with the list: %v", left)
	}
}
