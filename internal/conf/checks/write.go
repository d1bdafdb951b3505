package checks

import (
	"fmt"
	"strconv"
	"strings"

	"github.com/drover-lb/drover/internal/conf"
)

// Style has the properties of a service that affect how its checks are written.
type Style struct {
	TCP        bool // it is a TCP service, so dns checks use TCP by default
	OmitTiming bool // interval, fast_interval and fall are omitted
}

// AppendFields appends the keys of c as "key: value", except for the type, the destination and the source. It omits defaults other than
// times and counts.
func (c *Check) AppendFields(out []string, s Style) []string {
	for i := range keys {
		out = keys[i].appendField(out, c, s)
	}
	return out
}

func (k *Key) appendField(out []string, c *Check, s Style) []string {
	if k.write == nil || !k.appliesTo(c.Kind) {
		return out
	}
	if value := k.write(c, s); value != "" {
		return append(out, k.Name+": "+value)
	}
	return out
}

// Fingerprint returns a text that differs for different checks, and is the same in all releases. c may be nil.
func Fingerprint(c *Check) string {
	if c == nil {
		return "<nil>"
	}
	// Remnant of 0.10: directors compare the digests of their trackers, and 0.10 calculates them from its struct, formatted with %+v.
	h, t, s := &c.HTTP, &c.TLS, &c.Script
	out := []string{
		fmt.Sprintf("&{Kind:%s Interval:%s Fast:%s Timeout:%s Rise:%d Fall:%d", c.Kind, c.Interval, c.Fast, c.Timeout, c.Rise, c.Fall),
		fmt.Sprintf("Request:{Method:%s URI:%s Host:%s Headers:%s Status:%s Body:%s WeightHeader:%s}",
			h.Method, h.URI, h.Host, h.Headers, h.Status, h.Body, h.WeightHeader),
		fmt.Sprintf("TLS:{ServerName:%s CA:%s Cert:%s Key:%s Insecure:%t}", t.ServerName, t.CA, t.Cert, t.Key, t.Insecure),
		fmt.Sprintf("Script:{Command:%s User:%s Dynamic:%t Min:%d Max:%d}", s.Command, s.User, s.Dynamic, s.Min, s.Max),
		fmt.Sprintf("Service:%s Name:%s Record:%s Send:%s Expect:%s Helo:%s", c.Service, c.Name, c.Record, c.Send, c.Expect, c.Helo),
		fmt.Sprintf("Steps:%s ReplyOptional:%t Transport:%s SelectsRole:%t}", c.Steps, c.ReplyOptional, c.Transport, c.SelectsRole),
	}
	for i := range keys {
		if k := &keys[i]; k.Since != "" {
			out = k.appendField(out, c, Style{})
		}
	}
	return strings.Join(out, " ")
}

// textUnless returns a text as YAML, or "" if it is def.
func textUnless(value, def string) string {
	if value == def {
		return ""
	}
	return conf.FormatText(value)
}

// listOfLines returns the lines of a text as a YAML list.
func listOfLines(lines string) string {
	var items []string
	for line := range strings.SplitSeq(lines, "\n") {
		items = append(items, conf.FormatText(line))
	}
	return "[" + strings.Join(items, ", ") + "]"
}

func writeFastInterval(c *Check, _ Style) string { return conf.FormatDuration(c.Fast) }

func writeHeaders(c *Check, _ Style) string {
	if c.HTTP.Headers == "" {
		return ""
	}
	return listOfLines(c.HTTP.Headers)
}

func writeStatus(c *Check, _ Style) string {
	if c.HTTP.Status == DefaultStatus {
		return ""
	}
	return "[" + strings.ReplaceAll(c.HTTP.Status, ",", ", ") + "]"
}

func writeProtocol(c *Check, s Style) string {
	switch {
	case c.OverTCP() == s.TCP:
		return ""
	case c.OverTCP():
		return string(TCP)
	}
	return string(UDP)
}

func writeSteps(c *Check, _ Style) string {
	if c.Steps == "" {
		return ""
	}
	return c.Steps.String()
}

func writeCommand(c *Check, _ Style) string { return listOfLines(c.Script.Command) }

func writeMinWeight(c *Check, _ Style) string { return c.Script.formatWeight(c.Script.Min) }

func writeMaxWeight(c *Check, _ Style) string { return c.Script.formatWeight(c.Script.Max) }

func (s *Script) formatWeight(weight uint32) string {
	if !s.Dynamic {
		return ""
	}
	return strconv.Itoa(int(weight))
}

func writeServerName(c *Check, _ Style) string {
	return textUnless(c.TLS.ServerName, HostOnly(c.HTTP.Host))
}
