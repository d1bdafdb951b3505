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
	list, pair := parse(t, example), Pair{"0.8.0", "0.9.0"}
	if got := list.Accepting(pair, "host-b/4s@site", ErrorDelay, 15); got == nil || got.Line != 3 || got.Reason != "pauses survive; mostly" {
		t.Errorf("got %+v", got)
	}
	for name, got := range map[string]*TradeOff{
		"a later pair":    list.Accepting(Pair{"0.9.0", "0.10.0"}, "host-b/4s@site", ErrorDelay, 15),
		"another cell":    list.Accepting(pair, "host-b/4s@site-2", ErrorDelay, 15),
		"another measure": list.Accepting(pair, "host-b/4s@site", Broken, 1),
		"a worse value":   list.Accepting(pair, "host-b/4s@site", ErrorDelay, 15.1),
	} {
		if got != nil {
			t.Errorf("%s is accepted", name)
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
