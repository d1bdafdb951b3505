package outline

import (
	"slices"
	"testing"
)

func TestOf(t *testing.T) {
	for _, want := range [][]string{ // head, services, tail
		{"vips: []\nservices:\n", "  - a: 1\n    b:\n      - c\n", "  - {a: 2}\n", ""},
		{"services: # don't\n\n  # first\n", "- a: 1\n  b: [c,\n   d]\n# second\n\n", "-\n  a: 2\n", "vips:\n- 1\n"},
		{"services:\r\n", "  - a: \"[ \\\" &\" # *\r\n", "  - a: 'it''s'\r\n", "  - a: it's a*b[ 50%", ""},
		{"services:\n", "  - [fd00::1, 10.0.0.1:80, {a: 'b]'}]\n", ""},
	} {
		text := ""
		for _, part := range want {
			text += part
		}
		o := Of([]byte(text))
		if o == nil {
			t.Errorf("no outline of %q", text)
			continue
		}
		got := []string{string(o.Head)}
		for _, s := range o.Services {
			got = append(got, string(s))
		}
		if got = append(got, string(o.Tail)); !slices.Equal(got, want) || string(o.Text()) != text {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}

func TestUnsupportedForms(t *testing.T) {
	for _, text := range []string{
		"vips: []\n",
		"services: []\n",
		"services: [\n  {a: 1}]\n",
		"services:\nvips: []\n",
		"services:\n  - &a {b: 1}\n  - *a\n",
		"services:\n  - a: [!!str 1]\n",
		"services:\n  - a: |\n      text\n",
		"services:\n  - a: \"text\n  - b: more\"\n",
		"services:\n  - a: [b,\n  - c]\n",
		"vips: [\nservices:\n  - a]\n",
		"services:\n    - a\n  - b\n",
		"services:\n  - a\n  b: 1\n",
		"services:\n  - a\r  - b\r",
		"services:\n  - a\n\t- b\n",
	} {
		if o := Of([]byte(text)); o != nil {
			t.Errorf("%q has the services %q", text, o.Services)
		}
	}
}
