package keepalived

import (
	"encoding/hex"
	"fmt"
	"net/netip"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/drover-lb/drover/api/spec"
	"github.com/drover-lb/drover/internal/conf/checks"
	"github.com/drover-lb/drover/ipvs"
)

// inherited returns the directive with a keyword from the innermost block that has one.
func inherited(key string, blocks ...*Node) *Node {
	var found *Node
	for _, b := range blocks {
		if n := b.get(key); n != nil && found == nil {
			found = n
		}
	}
	return found
}

// checkKinds has the function that translates each type of check.
var checkKinds = map[string]func(c *converter, check, server, virtual *Node, base *spec.Check) []spec.Check{
	"TCP_CHECK": (*converter).tcp, "HTTP_GET": (*converter).http, "SSL_GET": (*converter).http, "SMTP_CHECK": (*converter).smtp,
	"DNS_CHECK": (*converter).dns, "MISC_CHECK": (*converter).misc, "PING_CHECK": (*converter).ping, "UDP_CHECK": (*converter).udp,
}

// checks returns the checks of one real server.
func (c *converter) checks(server, virtual *Node, d *spec.RealServer) []spec.Check {
	var out []spec.Check
	for _, n := range server.Block {
		kind, ok := checkKinds[n.Words[0]]
		if !ok {
			switch n.Words[0] {
			case "BFD_CHECK":
				n.refuse("Drover has no such check; icmp is similar")
			case "FILE_CHECK":
				n.refuse("write a check of type script that reads the file")
			}
			continue
		}
		n.done()
		base := timing(n, server, virtual)
		target(n, server, d, &base)
		out = append(out, kind(c, n, server, virtual, &base)...)
		known(n, checkKeywords)
	}
	return out
}

// timing reads the interval of a check and the number of failures that matter. The defaults are keepalived's.
func timing(n, server, virtual *Node) spec.Check {
	retries, delay := int64(1), time.Second
	retry := n.get("retry")
	switch n.Words[0] {
	case "HTTP_GET", "SSL_GET":
		delay = 3 * time.Second
		retry = n.get("retry", "nb_get_retry")
	case "DNS_CHECK":
		retries = 3
	case "MISC_CHECK":
		retries = 0
	}
	if outer := inherited("retry", server, virtual); retry == nil && outer != nil {
		retries = outer.number(1, 99, retries)
	}
	ch := spec.Check{Check: checks.Check{Rise: 1, Fall: int(retry.number(0, 99, retries)) + 1}, Path: spec.PathRIP}
	ch.Interval = inherited("delay_loop", n, server, virtual).seconds(20*time.Millisecond, time.Hour, time.Minute)
	if n.Words[0] == "DNS_CHECK" {
		delay = ch.Interval
	}
	ch.Timeout = inherited("connect_timeout", n, server, virtual).seconds(10*time.Millisecond, time.Minute, 5*time.Second)
	ch.Fast = max(inherited("delay_before_retry", n, server, virtual).seconds(0, time.Hour, delay), 20*time.Millisecond)
	if ch.Fast > ch.Interval { // not possible in a specification, so more retries cover the same time
		tolerated := time.Duration(ch.Fall-1) * ch.Fast
		ch.Fast, ch.Fall = ch.Interval, 1+int((tolerated+ch.Interval-1)/ch.Interval)
	}
	if ch.Fall > maxFall {
		n.approximate("a server is down after %d failures at intervals of %s, which is sooner than with keepalived", maxFall, ch.Fast)
		ch.Fall = maxFall
	}
	return ch
}

// maxFall is the limit of fall in a specification.
const maxFall = 100

// target reads the source and destination of a check.
func target(n, server *Node, d *spec.RealServer, ch *spec.Check) {
	port, _ := strconv.ParseUint(server.arg(1), 10, 16) // as written: the service may use another port
	if p := n.get("connect_port"); p != nil {
		port = uint64(p.number(1, 65535, int64(port)))
	}
	ch.Port = uint16(port)
	if a := n.get("connect_ip"); a != nil && a.arg(0) != d.Addr.String() {
		a.refuse("a check goes to the real server's own address: %s", d.Addr)
	}
	if b := n.get("bindto"); b != nil {
		a, err := netip.ParseAddr(b.arg(0))
		if err != nil {
			b.refuse("not an address")
		}
		ch.Bind = a
	}
	ch.Mark = uint32(n.get("fwmark").number(0, 1<<32-1, 0))
}

func (c *converter) tcp(_, _, _ *Node, ch *spec.Check) []spec.Check {
	ch.Kind = checks.TCP
	return []spec.Check{*ch}
}

func (c *converter) ping(_, _, _ *Node, ch *spec.Check) []spec.Check {
	ch.Kind, ch.Port = checks.ICMP, 0
	return []spec.Check{*ch}
}

func (c *converter) smtp(n, server, virtual *Node, ch *spec.Check) []spec.Check {
	ch.Kind, ch.Helo = checks.SMTP, "smtpchecker.keepalived.org"
	if n.find("connect_timeout") == nil { // unlike other checks, it only inherits from the lines above it
		above := slices.DeleteFunc(slices.Concat(virtual.Block, server.Block), func(b *Node) bool { return b.order > n.order })
		ch.Timeout = (&Node{Block: above}).find("connect_timeout").seconds(10*time.Millisecond, time.Minute, 5*time.Second)
	}
	if h := n.get("helo_name"); h != nil {
		ch.Helo = h.arg(0)
	}
	own := slices.ContainsFunc(n.Block, func(b *Node) bool { // connection settings outside of the blocks for hosts
		return slices.Contains([]string{"connect_ip", "connect_port", "bindto", "bind_port", "bind_if", "connect_timeout", "fwmark"}, b.Words[0])
	})
	var out []spec.Check
	for _, h := range n.Block {
		if h.Words[0] != "host" {
			continue
		}
		h.done()
		one := *ch
		a, err := host(server.arg(0))
		if err != nil {
			continue
		}
		target(h, server, &spec.RealServer{Destination: ipvs.Destination{DestKey: ipvs.DestKey{Addr: a}}}, &one)
		if t := h.get("connect_timeout"); t != nil {
			one.Timeout = t.seconds(10*time.Millisecond, time.Minute, one.Timeout)
		}
		known(h, checkKeywords)
		out = append(out, one)
	}
	if own || len(out) == 0 {
		out = append([]spec.Check{*ch}, out...)
	}
	return out
}

func (c *converter) dns(n, _, _ *Node, ch *spec.Check) []spec.Check {
	ch.Kind, ch.Name, ch.Record = checks.DNS, checks.DefaultDNSName, checks.DefaultDNSRecord
	if t := n.get("type"); t != nil {
		ch.Record = strings.ToUpper(t.arg(0))
		if !slices.Contains(checks.Records, ch.Record) {
			t.refuse("must be one of %s; assuming %s", strings.Join(checks.Records, ", "), checks.DefaultDNSRecord)
			ch.Record = checks.DefaultDNSRecord
		}
	}
	if name := n.get("name"); name != nil {
		ch.Name = strings.TrimSuffix(name.arg(0), ".") + "."
	}
	return []spec.Check{*ch}
}

// udp translates UDP_CHECK. Without require_reply, only an ICMP error is a failure.
func (c *converter) udp(n, _, _ *Node, ch *spec.Check) []spec.Check {
	step := checks.Step{Send: "keepalived check"}
	if payload := n.get("payload"); payload != nil {
		b, err := hex.DecodeString(strings.Join(payload.Words[1:], ""))
		if err != nil || len(b) == 0 {
			payload.refuse("expected pairs of hexadecimal digits; the check sends a text instead")
		} else {
			step.Send = string(b)
		}
	}
	reply, shortest, longest := n.get("require_reply"), n.get("min_reply_length"), n.get("max_reply_length")
	if reply != nil {
		step.Expect = replyPattern(reply, shortest.number(0, 1000, 0), longest)
	}
	ch.Kind, ch.ReplyOptional, ch.Steps = checks.UDP, reply == nil, checks.StepsOf(step)
	return []spec.Check{*ch}
}

// replyPattern returns the expression for a reply that begins with the bytes of require_reply, in which X is any digit.
func replyPattern(reply *Node, shortest int64, longest *Node) (pattern string) {
	digits := strings.ToLower(strings.Join(reply.Words[1:], ""))
	for pair := range slices.Chunk([]byte(digits), 2) {
		if _, err := hex.DecodeString(string(pair)); err == nil {
			pattern += `\x` + string(pair)
			continue
		}
		if pattern += "."; string(pair) != "xx" {
			reply.approximate("any byte is accepted for %s", pair)
		}
	}
	known := int64(len(digits) / 2)
	shortest = max(shortest-known, 0)
	if longest != nil {
		return fmt.Sprintf("^%s.{%d,%d}$", pattern, shortest, max(longest.number(0, 1000, 1000)-known, shortest))
	} else if shortest > 0 {
		return fmt.Sprintf("^%s.{%d}", pattern, shortest)
	} else if pattern != "" {
		return "^" + pattern
	}
	return ""
}

// common returns the checks for all real servers of a service, as these must be the same. If they differ, the first server with a check
// determines them.
func common(checks [][]spec.Check, nodes []*Node) []spec.Check {
	perServer(checks, nodes)
	first := slices.IndexFunc(checks, func(l []spec.Check) bool { return len(l) > 0 })
	if first < 0 {
		return nil
	}
	for i, l := range checks {
		switch {
		case slices.Equal(l, checks[first]):
		case len(l) == 0:
			nodes[i].refuse("keepalived does not check it; here it is checked like %s, as the checks of a service are the same for all of "+
				"its real servers", nodes[first].arg(0))
		default:
			nodes[i].refuse("its own checks are dropped, and it is checked like %s: all real servers of a service share its checks",
				nodes[first].arg(0))
		}
	}
	var out []spec.Check
	for _, ch := range checks[first] {
		if !slices.Contains(out, ch) {
			out = append(out, ch)
		}
	}
	return out
}
