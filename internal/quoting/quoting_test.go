package quoting_test

import (
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"os/exec"
	"slices"
	"strings"
	"testing"
	"unicode"

	"go.yaml.in/yaml/v4"

	"github.com/drover-lb/drover/internal/conf"
	"github.com/drover-lb/drover/internal/quoting"
)

// texts returns words that mean something to shells or to YAML, and seeded combinations of them.
func texts() []string {
	pieces := strings.Fields(`null NULL Null ~ true No y 0 010 1e3 0x1f .inf .nan - -- --- ... ? : , [ ] { } # & * ! | > < << ' " % @ \ \n ` +
		"= + ; ` $HOME $(id) a web /bin/sh é 😀 a.b _ ( )")
	pieces = append(pieces, " ", "  ", "\t", "\n", "\r", "\r\n", "\x1b[8m", "\x7f", "\u0085", "\u009b", "\u00a0", "\u2028", "\ufeff", "\ufffd")
	out, random := append([]string{""}, pieces...), rand.New(rand.NewPCG(1, 2))
	for range 3000 {
		var b strings.Builder
		for range 2 + random.IntN(3) {
			b.WriteString(pieces[random.IntN(len(pieces))])
		}
		out = append(out, b.String())
	}
	return out
}

func TestShellReadsEachTextAsOneWord(t *testing.T) {
	all := texts()
	script := `printf '%s\0'`
	for _, s := range all {
		script += " " + quoting.Shell(s)
	}
	sh := exec.Command("/bin/sh")
	sh.Stdin = strings.NewReader(script)
	out, err := sh.Output()
	if got := strings.Split(strings.TrimSuffix(string(out), "\x00"), "\x00"); err != nil || !slices.Equal(got, all) {
		t.Errorf("%d words for %d texts: %v", len(got), len(all), err)
	}
}

func TestShellPath(t *testing.T) {
	for path, want := range map[string]string{
		"site/a": "site/a", "-rf/a": "./-rf/a", "a:b/c": "./a:b/c", "site/2001:db8::1": "site/2001:db8::1", "/R&D": "'/R&D'", "~a": "'~a'",
	} {
		if got := quoting.ShellPath(path); got != want {
			t.Errorf("%q: %s, want %s", path, got, want)
		}
	}
}

func TestYAMLIsReadBack(t *testing.T) {
	type document struct {
		Block conf.Value `yaml:"block"`
		Flow  conf.List  `yaml:"flow"`
		Items conf.List  `yaml:"items"`
	}
	for _, encode := range []func(string) string{quoting.YAML, conf.FormatText} {
		for _, s := range append(texts(), "\x00") {
			text := fmt.Appendf(nil, "block: %s\nflow: [%[1]s, %[1]s]\nitems:\n  - %[1]s\n", encode(s))
			var ours document
			if _, err := conf.Parse("file", text, &ours); err != nil {
				t.Fatalf("%q: %v", text, err)
			}
			for _, v := range slices.Concat(conf.List{ours.Block}, ours.Flow, ours.Items) {
				if !v.Set || v.Text != s {
					t.Fatalf("%q is read as %+v", text, v)
				}
			}
			var other struct{ Flow []string }
			if err := yaml.Unmarshal(text, &other); err != nil || !slices.Equal(other.Flow, []string{s, s}) {
				t.Fatalf("another parser reads %q as %q: %v", text, other.Flow, err)
			}
		}
	}
}

func TestYAMLChangesNoByteThatIsNotUTF8(t *testing.T) {
	for _, s := range []string{"caf\xe9", "caf\xe9\n"} {
		if got := quoting.YAML(s); !strings.Contains(got, "caf\xe9") {
			t.Errorf("%q: %q", s, got)
		}
	}
}

func TestChat(t *testing.T) {
	for text, want := range map[string]string{
		"<!channel> <http://a.test|log in> &lt;": "&lt;!channel&gt; &lt;http://a.test|log in&gt; &amp;lt;",
		"@all: _@here_ [log in](http://a.test)":  "@\u200ball: _@\u200bhere_ [log in]\u200b(http://a.test)",
		"root@host drained [2001:db8::1]:80 @ 5": "root@host drained [2001:db8::1]:80 @ 5",
	} {
		if got := quoting.Chat(text); got != want {
			t.Errorf("%q: %q, want %q", text, got, want)
		}
	}
}

func TestTerminal(t *testing.T) {
	const red = "\x1b[31m"
	got := quoting.Terminal(red+"a\tb\r\n\x1b[8m\x1b]0;title\a\rover\u009b2J é\xff\n", red)
	if want := red + "a\tb\r\n" + `\u001b[8m\u001b]0;title\u0007\u000dover\u009b2J é` + "\xff\n"; got != want {
		t.Errorf("%q, want %q", got, want)
	}
}

func TestTerminalKeepsTheMeaningOfJSON(t *testing.T) {
	var shown strings.Builder
	if err := json.NewEncoder(quoting.TerminalWriter{To: &shown}).Encode(texts()); err != nil {
		t.Fatal(err)
	}
	var read []string
	if err := json.Unmarshal([]byte(shown.String()), &read); err != nil || !slices.Equal(read, texts()) {
		t.Errorf("the texts have changed: %v", err)
	}
	if strings.ContainsFunc(strings.TrimSpace(shown.String()), unicode.IsControl) {
		t.Error("a control character remains")
	}
}
