package haproxy

import (
	"encoding/hex"
	"errors"
	"regexp"
	"strings"
)

// split splits a line into words as HAProxy does, with backslashes and quotes. It expands environment variables in double quotes.
func split(text string, env func(string) string) ([]string, error) {
	var out []string
	var b strings.Builder
	in, quote := false, byte(0)
	for i := 0; i < len(text); i++ {
		c := text[i]
		switch {
		case c == quote && quote != 0:
			quote = 0
		case quote == '\'':
			b.WriteByte(c)
		case c == '\\' && i+1 < len(text):
			i++
			in = true
			i += unescape(&b, text[i:], quote)
		case c == '$' && quote == '"' && startsWithVariable(text[i:]):
			v := environmentVariable.FindString(text[i:])
			b.WriteString(env(strings.Trim(v, "${}")))
			i += len(v) - 1
		case quote != 0:
			b.WriteByte(c)
		case c == '\'' || c == '"':
			quote, in = c, true
		case c == '#':
			i = len(text)
		case strings.IndexByte(" \t\r", c) >= 0:
			if in {
				out = append(out, b.String())
				b.Reset()
			}
			in = false
		default:
			in = true
			b.WriteByte(c)
		}
	}
	if quote != 0 {
		return nil, errors.New("a quoted text has no end")
	}
	if in {
		out = append(out, b.String())
	}
	return out, nil
}

// unescape writes the character that follows a backslash, and returns how many further bytes it has consumed.
func unescape(b *strings.Builder, s string, quote byte) int {
	if i := strings.IndexByte("nrt", s[0]); i >= 0 {
		b.WriteByte("\n\r\t"[i])
		return 0
	}
	if code, err := hex.DecodeString(s[1:min(len(s), 3)]); s[0] == 'x' && err == nil && len(code) == 1 {
		b.Write(code)
		return 2
	}
	if !strings.ContainsRune(` #\'"`, rune(s[0])) && (s[0] != '$' || quote != '"') {
		b.WriteByte('\\')
	}
	b.WriteByte(s[0])
	return 0
}

// environmentVariable matches $HOME, ${HOME} and ${HOME-default}.
var environmentVariable = regexp.MustCompile(`\$(?:\{[^}]*\}|[A-Za-z_]\w*)`)

func startsWithVariable(s string) bool {
	at := environmentVariable.FindStringIndex(s)
	return at != nil && at[0] == 0
}
