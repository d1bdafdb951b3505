package ldirectord

import (
	"regexp"
	"strings"

	"github.com/drover-lb/drover/api/spec"
	"github.com/drover-lb/drover/cli/importer"
	"github.com/drover-lb/drover/internal/conf/checks"
	"github.com/drover-lb/drover/ipvs"
)

// dialogues has a short exchange for each protocol that proves that its server responds. None needs credentials.
var dialogues = map[string][]checks.Step{
	"imap": {{Expect: `^\* OK`}, {Send: "a LOGOUT\r\n", Expect: "a OK"}},
	"pop":  {{Expect: `^\+OK`}, {Send: "QUIT\r\n", Expect: `\+OK`}},
	"ftp":  {{Expect: `(?m)^220 `}, {Send: "QUIT\r\n", Expect: `(?m)^221`}},
	"nntp": {{Expect: `^20[01]`}, {Send: "QUIT\r\n"}},
	"ldap": { // an anonymous bind, and an unbind
		{Send: "\x30\x0c\x02\x01\x01\x60\x07\x02\x01\x03\x04\x00\x80\x00", Expect: `\x61.{1,5}\x0a\x01\x00`},
		{Send: "\x30\x05\x02\x01\x02\x42\x00"},
	},
	"pgsql": {{Send: "\x00\x00\x00\x08\x04\xd2\x16\x2f", Expect: "^[SN]"}}, // asks whether TLS is available
	"mysql": { // a login, which may be rejected: MySQL blocks hosts that only connect
		{Expect: `^...\x00\x0a`},
		{
			Send:   "\x27\x00\x00\x01\x00\x82\x00\x00\x00\x00\x00\x01\x21" + strings.Repeat("\x00", 23) + "check\x00\x00",
			Expect: `\x02(\x00|\xff\x15\x04|\xfe|\xff\xa2\x06)`,
		},
	},
}

// overTLS maps the services with implicit TLS to their protocols.
var overTLS = map[string]string{"imaps": "imap", "pops": "pop", "ldaps": "ldap"}

// exchange makes a check of the services that have no type of their own.
func (s *section) exchange(svc *service, word string, r *real, c *spec.Check) {
	protocol := word
	c.Kind = checks.TCP
	if overTLS[word] != "" {
		protocol, c.Kind, c.TLS.Insecure = overTLS[word], checks.TLS, true
	}
	switch {
	case word == "simpletcp":
		s.simple(svc, r, c)
	case svc.Protocol == ipvs.UDP:
		c.Kind, c.TLS, c.ReplyOptional = checks.UDP, spec.Check{}.TLS, true
		s.only(word, "sends a datagram, and fails only if the port is closed")
	case dialogues[protocol] == nil:
		s.only(word, "opens a connection")
	default:
		c.Steps = checks.StepsOf(dialogues[protocol]...)
		for _, key := range []string{"request", "receive", "login", "passwd", "database"} {
			if l := last(s.own, key); l != nil {
				l.mark(importer.NotTranslated, "the check verifies that the server speaks %s, but does not log in or send a request", protocol)
			}
		}
	}
}

// simple translates the service simpletcp, which sends request and expects receive, also over UDP.
func (s *section) simple(svc *service, r *real, c *spec.Check) {
	step := checks.Step{Send: strings.ReplaceAll(strings.TrimPrefix(s.request(r), "/"), `\n`, "\n"), Expect: r.receive}
	by := r.line
	if l := last(s.own, "receive"); l != nil && !r.own {
		step.Expect, by = l.text(), l
	}
	if _, err := regexp.Compile(step.Expect); err != nil {
		by.mark(importer.NotTranslated, "%v", err)
		step.Expect = ""
	} else if step.Expect != "" {
		step.Expect = "(?m-s)" + step.Expect // ldirectord matches each line
	}
	if svc.Protocol == ipvs.UDP {
		c.Kind, c.ReplyOptional = checks.UDP, step.Expect == ""
		if step.Send == "" {
			step.Send = "\n"
		}
	}
	if step != (checks.Step{}) {
		c.Steps = checks.StepsOf(step)
	}
}
