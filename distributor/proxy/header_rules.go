package proxy

import (
	"bytes"
	"slices"
	"strconv"
	"strings"

	"github.com/drover-lb/drover/distributor/internal/message"
	"github.com/drover-lb/drover/internal/conf/distconf"
)

// headerChanges are the header rules for a message: first those of the listener, then those of the route.
type headerChanges struct {
	rules     [2]*distconf.HeaderRules
	lines     [2][]byte // header lines to add
	onSuccess [2][]byte // header lines to add to responses with a status below 400
}

// expandResponseRules sets the header rules for the response. Their placeholders refer to the request as it is now.
func (x *exchange) expandResponseRules() {
	space := x.changes.set(0, x, x.listener.ResponseHeaders, nil)
	if x.route != nil {
		x.changes.set(1, x, x.route.ResponseHeaders, space)
	}
}

// set sets the rules with index i. It appends the lines with placeholders to space, and returns that.
func (c *headerChanges) set(i int, x *exchange, rules *distconf.HeaderRules, space []byte) []byte {
	if rules == nil {
		return space
	}
	c.rules[i] = rules
	c.lines[i], space = x.headerLines(rules, space)
	if rules.OnSuccess != nil {
		c.onSuccess[i], space = x.headerLines(rules.OnSuccess, space)
	}
	return space
}

// headerLines returns the lines that the rules add.
func (x *exchange) headerLines(rules *distconf.HeaderRules, space []byte) (lines, used []byte) {
	if rules.Lines != nil {
		return rules.Lines, space
	}
	begin := len(space)
	for i := range rules.Add {
		f := &rules.Add[i]
		space = append(append(space, f.Name...), ": "...)
		for j := range f.Value {
			space = x.appendPart(space, &f.Value[j])
		}
		space = append(space, "\r\n"...)
	}
	return space[begin:], space
}

// appendPart appends a text, or the value of a placeholder.
func (x *exchange) appendPart(b []byte, p *distconf.Part) []byte {
	c := x.client
	switch {
	case p.Of == distconf.OfScheme:
		return append(b, c.scheme()...)
	case p.Of == distconf.OfPort:
		return strconv.AppendUint(b, uint64(c.listener.Address.Port()), 10)
	case p.Of == distconf.OfClient && x.listener.ClientHeader != "":
		return x.forwardedFor().AppendTo(b)
	case p.Of == distconf.OfRequestID:
		return append(b, x.requestID()...)
	case p.Of == distconf.OfUser:
		for _, char := range []byte(x.user) {
			if char >= ' ' && char != 0x7f {
				b = append(b, char)
			}
		}
		return b
	case ofCertificate(p.Of):
		return c.certificate.Append(b, p.Of)
	}
	return c.w.query.AppendPart(b, p)
}

func ofCertificate(of distconf.PartOf) bool {
	return distconf.OfCertificateSubject <= of && of <= distconf.OfCertificatePEM
}

// add adds header lines to the rules of the route.
func (c *headerChanges) add(lines []byte) {
	if len(lines) == 0 {
		return
	}
	if c.rules[1] == nil {
		c.rules[1] = &distconf.HeaderRules{}
	}
	c.lines[1] = slices.Concat(c.lines[1], lines)
}

func (c *headerChanges) none() bool { return c.rules[0] == nil && c.rules[1] == nil }

// removesFromRequest reports whether the rules remove or replace a field of a request, in any spelling that a server could take for it.
func (c *headerChanges) removesFromRequest(f *message.Field) bool { return c.removesField(f, true) }

// removesFromResponse reports whether the rules remove or replace a field of a response.
func (c *headerChanges) removesFromResponse(f *message.Field) bool { return c.removesField(f, false) }

func (c *headerChanges) removesField(f *message.Field, alike bool) bool {
	if f.Flags&(message.Added|message.Hop) != 0 || f.Is("content-length") {
		return false
	}
	for _, rules := range c.rules {
		if rules == nil {
			continue
		}
		for _, name := range rules.Remove {
			if strings.IndexByte(name, '*') >= 0 {
				if message.Matches(f.Name, name) && !f.Is("host") {
					return true
				}
			} else if f.Is(name) || alike && message.Alike(f.Name, name) {
				return true
			}
		}
	}
	return false
}

// removes reports whether the rules remove or replace the field with a name in lower case.
func (c *headerChanges) removes(name string) bool {
	for _, rules := range c.rules {
		if rules != nil && slices.Contains(rules.Remove, name) {
			return true
		}
	}
	return false
}

// appendAdded appends the lines that the rules add to a request, or to a response with the given status. It omits lines of the listener
// that the route removes or replaces.
func (c *headerChanges) appendAdded(b []byte, status int) []byte {
	for i := range c.lines {
		var except []string
		if i == 0 && c.rules[1] != nil {
			except = c.rules[1].Remove
		}
		b = appendLinesExcept(b, c.lines[i], except)
		if status < 400 {
			b = appendLinesExcept(b, c.onSuccess[i], except)
		}
	}
	return b
}

// appendLinesExcept appends the header lines with other names than the given ones.
func appendLinesExcept(b, lines []byte, names []string) []byte {
	if len(names) == 0 {
		return append(b, lines...)
	}
	for line := range bytes.Lines(lines) {
		f := message.Field{Name: nameOfLine(line)}
		if !slices.ContainsFunc(names, f.Is) {
			b = append(b, line...)
		}
	}
	return b
}

func nameOfLine(line []byte) []byte { return line[:bytes.IndexByte(line, ':')] }
