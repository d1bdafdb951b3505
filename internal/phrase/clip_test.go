package phrase

import "testing"

func TestClip(t *testing.T) {
	for _, tc := range []struct {
		in   string
		most int
		want string
	}{
		{"", 0, ""}, {"abc", 3, "abc"}, {"abc", 2, "ab"}, {"abc", 0, ""},
		{"aé", 3, "aé"}, {"aé", 2, "a"}, {"é", 1, ""}, {"a€b", 4, "a€"}, {"a€b", 3, "a"}, {"a€b", 2, "a"}, {"😀", 3, ""},
		{"\x80\x80\x80", 2, ""}, // no text at all
	} {
		if got := Clip(tc.in, tc.most); got != tc.want {
			t.Errorf("%q to %d: %q, want %q", tc.in, tc.most, got, tc.want)
		}
	}
}

func TestLine(t *testing.T) {
	for in, want := range map[string]string{
		"Zeile \x1b[2J\x1b]0;title\a ü \xff\r\n\nSubject: x": "Zeile  [2J ]0;title  ü ? Subj",
		"a\u202eb\u200b\u2028c":                              "a b c",
		"\x00":                                               "",
	} {
		if got := Line(in, 30); got != want {
			t.Errorf("%q: %q, want %q", in, got, want)
		}
	}
}
