package nginx

import (
	"fmt"
	"strings"

	"github.com/drover-lb/drover/cli/importer"
	"github.com/drover-lb/drover/cli/importer/proxymodel"
)

// directive is a directive of the source with its block.
type directive struct {
	importer.Place
	name   string
	args   []string
	block  []*directive // nil without braces
	braces bool

	st      *proxymodel.Statement
	section *proxymodel.Section // its own, or the enclosing block's
}

// arguments returns the arguments of a directive that may be nil.
func (d *directive) arguments() []string {
	if d == nil {
		return nil
	}
	return d.args
}

// statement returns nil if the directive is missing.
func (d *directive) statement() *proxymodel.Statement {
	if d == nil {
		return nil
	}
	return d.st
}

// arg returns an argument, or "" if it or the directive is missing.
func (d *directive) arg(i int) string {
	if i < 0 || i >= len(d.arguments()) {
		return ""
	}
	return d.args[i]
}

// option returns the value of an argument such as zone=name, or "".
func (d *directive) option(name string) string {
	for _, a := range d.arguments() {
		if value, ok := strings.CutPrefix(a, name+"="); ok {
			return value
		}
	}
	return ""
}

const maxDepth = 100 // of nested blocks

// parser splits a file into directives as ngx_conf_read_token does.
type parser struct {
	text string
	file string
	pos  int
	line int
}

// token is a word, or one of "{", "}" and ";".
type token struct {
	text   string
	quoted bool
	line   int
}

func (t token) is(s string) bool { return !t.quoted && t.text == s }

func parse(file, text string) ([]*directive, error) {
	p := &parser{text: text, file: file, line: 1}
	list, _, err := p.block(0)
	return list, err
}

func (p *parser) errorf(line int, format string, args ...any) error {
	return fmt.Errorf("%s: %s", importer.Place{File: p.file, Line: line}, fmt.Sprintf(format, args...))
}

func (p *parser) block(depth int) (out []*directive, closed bool, err error) {
	if depth > maxDepth {
		return nil, false, p.errorf(p.line, "blocks are nested more than %d deep", maxDepth)
	}
	for {
		t, ok, err := p.next()
		switch {
		case err != nil:
			return nil, false, err
		case !ok && depth > 0:
			return nil, false, p.errorf(p.line, `unexpected end of file: a "}" is missing`)
		case !ok:
			return out, false, nil
		case t.is("}") && depth == 0:
			return nil, false, p.errorf(t.line, `unexpected "}"`)
		case t.is("}"):
			return out, true, nil
		case t.is(";"), t.is("{"):
			return nil, false, p.errorf(t.line, "unexpected %q", t.text)
		}
		d := &directive{Place: importer.Place{File: p.file, Line: t.line}, name: t.text}
		out = append(out, d)
		for {
			t, ok, err = p.next()
			switch {
			case err != nil:
				return nil, false, err
			case !ok, t.is("}"):
				return nil, false, p.errorf(d.Line, `directive %q is not terminated by ";"`, d.name)
			}
			if t.is(";") {
				break
			}
			if t.is("{") {
				d.braces = true
				if strings.HasSuffix(d.name, "_by_lua_block") {
					err = p.lua()
				} else {
					d.block, _, err = p.block(depth + 1)
				}
				if err != nil {
					return nil, false, err
				}
				break
			}
			d.args = append(d.args, t.text)
		}
	}
}

// lua skips a block of Lua, whose braces are balanced outside of strings and comments.
func (p *parser) lua() error {
	begin, depth := p.line, 1
	for ; p.pos < len(p.text); p.pos++ {
		switch c := p.text[p.pos]; c {
		case '\n':
			p.line++
		case '{':
			depth++
		case '}':
			if depth--; depth == 0 {
				p.pos++
				return nil
			}
		case '-', '[':
			skipped := luaText(p.text[p.pos:])
			p.line += strings.Count(skipped, "\n")
			p.pos += len(skipped) - 1
		case '"', '\'':
			for p.pos++; p.pos < len(p.text) && p.text[p.pos] != c && p.text[p.pos] != '\n'; p.pos++ {
				if p.text[p.pos] == '\\' {
					p.pos++
				}
			}
			if p.pos < len(p.text) && p.text[p.pos] == '\n' {
				p.line++
			}
		}
	}
	return p.errorf(begin, `the Lua block has no closing "}"`)
}

// luaText returns the comment or long string, such as [=[text]=], with which s begins; otherwise its first byte.
func luaText(s string) string {
	rest, comment := strings.CutPrefix(s, "--")
	rest, bracket := strings.CutPrefix(rest, "[")
	switch text := strings.TrimLeft(rest, "="); {
	case bracket && strings.HasPrefix(text, "["):
		_, after, _ := strings.Cut(text, "]"+rest[:len(rest)-len(text)]+"]")
		return s[:len(s)-len(after)]
	case comment:
		line, _, _ := strings.Cut(s, "\n")
		return line
	}
	return s[:1]
}

const space = " \t\r\n"

// next returns the next token, and false at the end.
func (p *parser) next() (token, bool, error) {
	for p.pos < len(p.text) {
		switch c := p.text[p.pos]; {
		case c == '\n':
			p.line++
			p.pos++
		case strings.IndexByte(space, c) >= 0:
			p.pos++
		case c == '#':
			for p.pos < len(p.text) && p.text[p.pos] != '\n' {
				p.pos++
			}
		case strings.IndexByte("{};", c) >= 0:
			p.pos++
			return token{text: string(c), line: p.line}, true, nil
		case c == '"' || c == '\'':
			return p.quoted(c)
		default:
			return p.word(), true, nil
		}
	}
	return token{}, false, nil
}

func (p *parser) quoted(quote byte) (token, bool, error) {
	t := token{quoted: true, line: p.line}
	var b strings.Builder
	for p.pos++; p.pos < len(p.text); p.pos++ {
		switch c := p.text[p.pos]; {
		case c == quote:
			p.pos++
			if p.pos < len(p.text) && strings.IndexByte(space+";{)", p.text[p.pos]) < 0 {
				return t, false, p.errorf(p.line, "unexpected %q after a quoted text", p.text[p.pos:p.pos+1])
			}
			t.text = b.String()
			return t, true, nil
		case c == '\\' && p.pos+1 < len(p.text):
			p.pos++
			escaped(&b, p.text[p.pos])
			if p.text[p.pos] == '\n' {
				p.line++
			}
		default:
			if c == '\n' {
				p.line++
			}
			b.WriteByte(c)
		}
	}
	return t, false, p.errorf(t.line, "the quoted text that begins here has no end")
}

func escaped(b *strings.Builder, c byte) {
	switch c {
	case '"', '\'', '\\':
		b.WriteByte(c)
	case 't':
		b.WriteByte('\t')
	case 'r':
		b.WriteByte('\r')
	case 'n':
		b.WriteByte('\n')
	default:
		b.WriteByte('\\')
		b.WriteByte(c)
	}
}

// word reads up to white space, a semicolon or a brace. "${" belongs to a variable.
func (p *parser) word() token {
	t := token{line: p.line}
	var b strings.Builder
	for p.pos < len(p.text) {
		c := p.text[p.pos]
		if strings.IndexByte(space+";", c) >= 0 || c == '{' {
			break
		}
		p.pos++
		switch {
		case c == '$' && p.pos < len(p.text) && p.text[p.pos] == '{':
			p.pos++
			b.WriteString("${")
		case c == '\\' && p.pos < len(p.text):
			escaped(&b, p.text[p.pos])
			if p.text[p.pos] == '\n' {
				p.line++
			}
			p.pos++
		default:
			b.WriteByte(c)
		}
	}
	t.text = b.String()
	return t
}
