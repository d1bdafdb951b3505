package haproxy

import (
	"encoding/binary"
	"encoding/hex"
	"fmt"
	"slices"
	"strings"

	"github.com/drover-lb/drover/cli/importer/proxymodel"
	"github.com/drover-lb/drover/internal/conf/checks"
)

// tcpChecks translates tcp-check rules: one check for each connection.
func (t *translator) tcpChecks(r *reader, s server) []proxymodel.Check {
	lines := slices.DeleteFunc(slices.Clone(checkRules(r.section, "tcp-check")), func(l *line) bool { return l.word(1) == "comment" })
	var out []proxymodel.Check
	open := func(l *line) {
		c, encrypted := proxymodel.Check{Type: "tcp"}, s.encryptsCheck()
		if l != nil {
			encrypted = connect(r, l, &c, encrypted)
		}
		if encrypted {
			t.encrypt(&c, s)
		}
		out = append(out, c)
	}
	if len(lines) == 0 || lines[0].word(1) != "connect" {
		open(nil)
	}
	for _, l := range lines {
		if l.done(); l.word(1) == "connect" {
			open(l)
		} else if !addStep(&out[len(out)-1], l) {
			r.fail(l, errCheck)
		}
	}
	withPort := func(c proxymodel.Check) bool { return c.Port != 0 }
	if s.has("port") && slices.ContainsFunc(out, withPort) && slices.ContainsFunc(out, func(c proxymodel.Check) bool { return !withPort(c) }) {
		r.fail(s.line, errCheck)
	}
	return out
}

// addStep adds a send or expect rule to a check, and reports whether it could.
func addStep(c *proxymodel.Check, l *line) bool {
	if l.word(1) == "send" || l.word(1) == "send-binary" {
		data, err := l.word(2), error(nil)
		if l.word(1) == "send-binary" {
			data, err = unhex(data)
		}
		c.Steps = append(c.Steps, proxymodel.Step{Send: checks.Escape(data)})
		return err == nil
	}
	negated, kind, value := expectation(l)
	switch data, err := unhex(value); {
	case l.word(1) != "expect" || negated:
		return false
	case kind == "string":
		value = proxymodel.Value{Match: proxymodel.Contains, Text: value}.Expression()
	case kind == "binary" && err == nil:
		value = ""
		for i := range len(data) {
			value += fmt.Sprintf(`\x%02x`, data[i])
		}
	case kind != "rstring":
		return false
	}
	if n := len(c.Steps); n == 0 || c.Steps[n-1].Expect != "" {
		c.Steps = append(c.Steps, proxymodel.Step{})
	}
	c.Steps[len(c.Steps)-1].Expect = value
	return true
}

func unhex(text string) (string, error) {
	data, err := hex.DecodeString(text)
	return string(data), err
}

// protocolSteps returns the steps of a check that HAProxy has built in, or nil.
func protocolSteps(option *line) []proxymodel.Step {
	user := option.after("user")
	switch option.word(1) {
	case "redis-check":
		return []proxymodel.Step{{Send: `*1\r\n$4\r\nPING\r\n`, Expect: `^\+PONG\r\n`}}
	case "ldap-check": // an anonymous bind
		return []proxymodel.Step{{Send: `\x30\x0c\x02\x01\x01\x60\x07\x02\x01\x03\x04\x00\x80\x00`, Expect: `\x61.{1,5}\x0a\x01\x00`}}
	case "pgsql-check": // a startup message, to which the server responds with a request for authentication
		body := "\x00\x03\x00\x00user\x00" + user + "\x00\x00"
		return []proxymodel.Step{{Send: checks.Escape(string(binary.BigEndian.AppendUint32(nil, uint32(len(body)+4))) + body), Expect: `^R`}}
	case "mysql-check":
		if slices.Contains(option.words, "pre-41") {
			option.st.Differs("the check logs in with protocol 4.1")
		}
		greeting := proxymodel.Step{Expect: `^...\x00\x0a`}
		if user == "" || len(user) > 200 {
			return []proxymodel.Step{greeting}
		}
		// A login without a password in protocol 4.1, which must get an OK packet, and COM_QUIT.
		login := "\x00\x82\x00\x00\x00\x00\x00\x01\x21" + strings.Repeat("\x00", 23) + user + "\x00\x00"
		packet := string([]byte{byte(len(login)), 0, 0, 1}) + login
		return []proxymodel.Step{greeting, {Send: checks.Escape(packet), Expect: `\x00\x00\x02\x00\x00\x00`}, {Send: `\x01\x00\x00\x00\x01`}}
	}
	return nil
}
