package keyref

import (
	"strings"
	"testing"
)

func FuzzParse(f *testing.F) {
	f.Add("[check] short: type\n\ntype: (tcp, http)\n  required: yes\n  The type.\n  - more\n+other\n")
	f.Add("[a]\nb/x,y: one or list 0..16 of duration 20ms..1h | {a/x}\n  default: 1s\n")
	f.Add("key: bool\n")
	f.Add("[a]\n+\n")
	f.Add("[a]\n  text\n[a]\n")
	f.Fuzz(func(t *testing.T, text string) {
		c := catalog{}
		if err := c.parse(text); err != nil {
			if !strings.HasPrefix(err.Error(), "line ") {
				t.Errorf("the error has no line: %v", err)
			}
			return
		}
		for _, m := range c {
			for _, d := range m.keys {
				if len(d.forms) == 0 && d.include == "" {
					t.Errorf("the key %q has no type", d.name)
				}
			}
		}
	})
}
