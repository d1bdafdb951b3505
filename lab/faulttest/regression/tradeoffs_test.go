package regression

import (
	"strings"
	"testing"

	"github.com/drover-lb/drover/internal/testutil/filetest"
)

const example = "\ufeff# a comment\r\n\r\n0.8.0 0.9.0; host-(a|b)/4s@site; error-delay 15; If a host dies; pauses survive; mostly\r\n"

func parse(t *testing.T, text string) TradeOffs {
	t.Helper()
	list, err := ParseTradeOffs("file", text)
	if err != nil {
		t.Fatal(err)
	}
	return list
}

func TestAccepting(t *testing.T) {
	const relative = "0.8.0 0.9.0; new c@site; repeats +2; item; why\n0.8.0 0.9.0; upgraded c@site; repeats +1; item; why"
	list, pair := parse(t, example+relative), Pair{"0.8.0", "0.9.0"}
	if got := list[0]; got.Reason != "pauses survive; mostly" {
		t.Errorf("got %+v", got)
	}
	repeats := Repeats.Of(Shared)
	for name, c := range map[string]struct {
		Change
		line int
	}{
		"the worst value":      {Change{pair, "host-b/4s@site", false, ErrorDelay, 5, 15}, 3},
		"an upgraded site":     {Change{pair, "host-b/4s@site", true, ErrorDelay, 5, 15}, 3},
		"a later pair":         {Change{Pair{"0.9.0", "0.10.0"}, "host-b/4s@site", false, ErrorDelay, 5, 15}, 0},
		"another cell":         {Change{pair, "host-b/4s@site-2", false, ErrorDelay, 5, 15}, 0},
		"another measure":      {Change{pair, "host-b/4s@site", false, Broken, 0, 1}, 0},
		"a worse value":        {Change{pair, "host-b/4s@site", false, ErrorDelay, 5, 15.1}, 0},
		"the largest increase": {Change{pair, "c@site", false, repeats, 7, 9}, 4},
		"a larger increase":    {Change{pair, "c@site", false, repeats, 7, 10}, 0},
		"only for upgrades":    {Change{pair, "c@site", true, repeats, 7, 8}, 5},
		"not a new site":       {Change{pair, "c@site", true, repeats, 7, 9}, 0},
	} {
		line := 0
		if got := list.Accepting(c.Change); got != nil {
			line = got.Line
		}
		if line != c.line {
			t.Errorf("%s: accepted by line %d, want %d", name, line, c.line)
		}
	}
}

func TestInvalidLines(t *testing.T) {
	for line, want := range map[string]string{
		"1 2; a; broken 1; item":        "expected PREVIOUS CURRENT",
		"1 2; a; broken 1; item;":       "expected PREVIOUS CURRENT",
		"1; a; broken 1; item; why":     "two versions",
		"1 2; a; broken; item; why":     "one of the measures",
		"1 2; a; slow 1; item; why":     "one of the measures",
		"1 2; a; broken 15s; item; why": "must be a number",
		"1 2; old a; broken 1; x; why":  "new or upgraded",
		"1 2; (; broken 1; item; why":   "regular expression",
	} {
		_, err := ParseTradeOffs("file", "\n"+line)
		if err == nil || !strings.HasPrefix(err.Error(), "file:2: ") || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: got %v, want %q", line, err, want)
		}
	}
}

func TestCheckAnnounced(t *testing.T) {
	const item = "\n### Before you upgrade\n\n- **If a host\n  dies**, wait.\n"
	for changelog, announced := range map[string]bool{
		"\n## 0.9.0 (x)\n" + item + "\n## 0.8.0 (x)\n":                                          true,
		"\n## 0.9.0 (x)\n\n## 0.8.1 (x)\n" + item + "\n## 0.8.0 (x)\n":                          true,
		"\n## 0.9.0 (x)\n\n## 0.8.0 (x)\n" + item:                                               false,
		"\n## 0.9.0 (x)\n" + item:                                                               false,
		"\n## 0.9.0 (x)\n\n### Before you upgrade\n\n### Fixes\nIf a host dies\n## 0.8.0 (x)\n": false,
	} {
		if err := parse(t, example)[0].CheckAnnounced(changelog); (err == nil) != announced {
			t.Errorf("%q: got %v", changelog, err)
		}
	}
}

func TestEachTradeOffIsAnnounced(t *testing.T) {
	for _, tradeOff := range parse(t, filetest.Read(t, "../../../packaging/compat/tradeoffs.txt")) {
		if err := tradeOff.CheckAnnounced(filetest.Read(t, "../../../CHANGELOG.md")); err != nil {
			t.Errorf("packaging/compat/tradeoffs.txt: %v", err)
		}
	}
}
