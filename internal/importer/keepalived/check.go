package keepalived

import (
	"encoding/hex"
	"fmt"
	"net/netip"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/drover-lb/drover/conf/checks"
	"github.com/drover-lb/drover/controller/spec"
	"github.com/drover-lb/drover/ipvs"
)

// inherited returns the statement with a keyword from the innermost block that has one.
func inherited(key string, blocks ...*Node) *Node {
	var found *Node
	for _, b := range blocks {
		if n := b.get(key); n != nil && found == nil {
			found = n
		}
	}
	return found
}

// checks returns the checks of one real server.
func (c *converter) checks(server, virtual *Node, d *spec.RealServer) []spec.Check {
	var out []spec.Check
	for _, n := range server.Block {
		kind, ok := map[string]func(*Node, *Node, *Node, *spec.Check) []spec.Check{
			"TCP_CHECK": c.tcp, "HTTP_GET": c.http, "SSL_GET": c.http, "SMTP_CHECK": c.smtp, "DNS_CHECK": c.dns, "MISC_CHECK": c.misc,
			"PING_CHECK": c.ping, "UDP_CHECK": c.udp,
		}[n.Words[0]]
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
		out = append(out, kind(n, server, virtual, &base)...)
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
	ch := spec.Check{Path: spec.PathRIP, Rise: 1, Fall: int(retry.number(0, 99, retries)) + 1}
	ch.Interval = inherited("delay_loop", n, server, virtual).seconds(20*time.Millisecond, time.Hour, time.Minute)
	if n.Words[0] == "DNS_CHECK" {
		delay = ch.Interval
	}
	ch.Timeout = inherited("connect_timeout", n, server, virtual).seconds(10*time.Millisecond, time.Minute, 5*time.Second)
	ch.Fast = min(max(inherited("delay_before_retry", n, server, virtual).seconds(0, time.Hour, delay), 20*time.Millisecond), ch.Interval)
	return ch
}

// target reads the source and destination of a check.
func target(n, server *Node, d *spec.RealServer, ch *spec.Check) {
	port, _ := strconv.ParseUint(server.arg(1), 10, 16) // as written: the service may use another port
	if p := n.get("connect_port"); p != nil {
		port = uint64(p.number(1, 65535, int64(port)))
	}
	ch.Port = uint16(port)
	if a := n.get("connect_ip"); a != nil && a.arg(0) != d.Addr.String() {
		a.approximate("a check goes to the real server's own address: %s", d.Addr)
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
	ch.Kind = spec.CheckTCP
	return []spec.Check{*ch}
}

func (c *converter) ping(_, _, _ *Node, ch *spec.Check) []spec.Check {
	ch.Kind, ch.Port = spec.CheckICMP, 0
	return []spec.Check{*ch}
}

// http returns one check for each url.
func (c *converter) http(n, server, virtual *Node, base *spec.Check) []spec.Check {
	var out []spec.Check
	sni := n.get("enable_sni").on()
	name := n.get("sni_name")
	for _, u := range n.Block {
		if u.Words[0] != "url" {
			continue
		}
		path := u.get("path")
		if path == nil || path.arg(0) == "" {
			u.refuse("it has no path, and keepalived ignores it, too")
			continue
		}
		u.done()
		ch := *base
		ch.Kind = spec.CheckHTTP
		ch.HTTP = spec.HTTPCheck{Method: "GET", URI: path.arg(0), Status: statuses(u)}
		if h := inherited("virtualhost", u, n, server, virtual); h != nil {
			ch.HTTP.Host = h.arg(0)
		}
		if n.Words[0] == "SSL_GET" {
			ch.Kind = spec.CheckHTTPS
			ch.TLS.Insecure = true // keepalived does not verify the certificate
			if sni {
				ch.TLS.ServerName = ch.HTTP.Host
			}
			if name != nil {
				ch.TLS.ServerName = name.arg(0)
			}
			c.certificates(&ch)
		}
		if dg := u.get("digest"); dg != nil {
			dg.refuse("the body is not compared with a digest: body: takes a regular expression")
		}
		body(u, &ch)
		known(u, checkKeywords)
		out = append(out, ch)
	}
	if len(out) == 0 {
		n.refuse("it has no url with a path, and keepalived ignores it, too")
	}
	return out
}

// statuses combines the lines that list accepted statuses. Words that are neither a status nor a range have no effect.
func statuses(u *Node) string {
	var list []string
	for _, n := range u.Block {
		if n.Words[0] != "status_code" {
			continue
		}
		n.done()
		for _, w := range n.Words[1:] {
			from, to, ranged := strings.Cut(w, "-")
			lo, err := strconv.Atoi(from)
			hi := lo
			if ranged && err == nil {
				hi, err = strconv.Atoi(to)
			}
			if err != nil || lo < 100 || hi > 599 || lo > hi {
				n.approximate("%q is not a status between 100 and 599, and has no effect", w)
				continue
			}
			list = append(list, w)
		}
	}
	if len(list) == 0 {
		return "200-299"
	}
	return strings.Join(list, ",")
}

// certificates reads the director's own certificate. Like keepalived, the check does not verify the certificate of the real server.
func (c *converter) certificates(ch *spec.Check) {
	if c.ssl == nil {
		return
	}
	c.ssl.done()
	if n := c.ssl.get("ca"); n != nil {
		n.approximate("certificates of real servers are not verified, as with keepalived; to have that, replace verify: false by ca: %s",
			n.arg(0))
	}
	if n := c.ssl.get("password"); n != nil {
		n.refuse("the key must be without a password")
	}
	cert, key := c.ssl.get("certificate"), c.ssl.get("key")
	if cert == nil || key == nil || !strings.HasPrefix(cert.arg(0), "/") || !strings.HasPrefix(key.arg(0), "/") {
		for _, n := range []*Node{cert, key} {
			if n != nil {
				n.refuse("a certificate needs a key, and both need absolute paths")
			}
		}
		return
	}
	ch.TLS.Cert, ch.TLS.Key = cert.arg(0), key.arg(0)
}

// body reads a regular expression, with the options that Go also supports.
func body(u *Node, ch *spec.Check) {
	re := u.get("regex")
	if no := u.get("regex_no_match"); no != nil {
		no.refuse("a check cannot require that something is missing in the response")
		if re != nil {
			re.refuse("regex_no_match inverts it")
		}
		return
	}
	flags := ""
	if o := u.get("regex_options"); o != nil {
		for _, w := range o.Words[1:] {
			f, ok := map[string]string{"caseless": "i", "dotall": "s", "multiline": "m", "ungreedy": "U", "utf": "", "ucp": ""}[w]
			if !ok {
				o.approximate("%s has no effect", w)
			}
			flags += f
		}
	}
	for _, key := range []string{"regex_stack", "regex_min_offset", "regex_max_offset"} {
		if x := u.get(key); x != nil && key != "regex_stack" {
			x.approximate("the first 64 KiB of the response are searched")
		}
	}
	if re == nil {
		return
	}
	text := ""
	if w := quotedWords(re.text, true); len(w) == 2 {
		text = w[1]
	}
	if flags != "" {
		text = "(?" + flags + ")" + text
	}
	if _, err := regexp.Compile(text); err != nil {
		re.refuse("%v", err)
		return
	}
	ch.HTTP.Body = text
}

func (c *converter) smtp(n, server, _ *Node, ch *spec.Check) []spec.Check {
	ch.Kind, ch.Helo = spec.CheckSMTP, "smtpchecker.keepalived.org"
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
	ch.Kind, ch.Name, ch.Record = spec.CheckDNS, spec.DefaultDNSName, spec.DefaultDNSRecord
	if t := n.get("type"); t != nil {
		if ch.Record = strings.ToUpper(t.arg(0)); !slices.Contains(spec.DNSRecords, ch.Record) {
			t.refuse("must be one of %s; assuming %s", strings.Join(spec.DNSRecords, ", "), spec.DefaultDNSRecord)
			ch.Record = spec.DefaultDNSRecord
		}
	}
	if name := n.get("name"); name != nil {
		ch.Name = strings.TrimSuffix(name.arg(0), ".") + "."
	}
	return []spec.Check{*ch}
}

// shellOnly lists words that only a shell understands. keepalived looks for a program of that name, finds none, and disables the script.
var shellOnly = []string{"[[", "if", "for", "while", "until", "case", "!", ":", ".", "source", "exit", "cd", "(", "{"}

// command returns a program with its arguments, nil if keepalived disables it.
func (n *Node) command() []string { return n.commandOf(quotedWords(n.text, false)) }

// commandOf is command for the words of the line.
func (n *Node) commandOf(list []string) []string {
	if len(list) < 2 {
		n.refuse("the program is missing")
		return nil
	}
	argv := quotedWords(list[1], true)
	if len(argv) == 0 {
		n.refuse("the program is missing")
		return nil
	}
	if len(list) > 2 {
		n.approximate("keepalived 2 runs %s without the arguments, as they are not within its quotes", argv[0])
		argv = append(argv, list[2:]...)
	}
	unquoted := quotedPart.ReplaceAllString(list[1], "")
	switch {
	case strings.HasPrefix(argv[0], "<"): // whether a file can be opened
		return []string{"/bin/sh", "-c", strings.Join(argv, " ")}
	case slices.Contains(shellOnly, argv[0]):
		n.refuse("%s is not a program, and keepalived disables the script: write [/bin/bash, -c, ...]", argv[0])
		return nil
	case strings.ContainsAny(unquoted, "|;<>`") || strings.Contains(unquoted, "&&"):
		n.approximate("a shell runs it: keepalived 2 passes | > and the like as arguments")
		return []string{"/bin/sh", "-c", strings.Join(append([]string{list[1]}, list[2:]...), " ")}
	case !strings.Contains(argv[0], "/"):
		return append([]string{"/usr/bin/env"}, argv...) // which looks for it in the usual directories, as keepalived does
	case argv[0][0] != '/':
		n.refuse("%s is not an absolute path", argv[0])
		return nil
	}
	return argv
}

// quotedPart matches text that a shell takes literally.
var quotedPart = regexp.MustCompile(`'[^']*'|"[^"]*"`)

// scriptUser returns the user as which a program runs.
func (c *converter) scriptUser(n *Node) string {
	u := n.get("user")
	if u == nil || u.arg(0) == "" {
		return c.user
	}
	if u.arg(1) != "" {
		u.approximate("it runs with the groups of the user")
	}
	return u.arg(0)
}

func (c *converter) misc(n, _, virtual *Node, ch *spec.Check) []spec.Check {
	path := n.get("misc_path")
	if path == nil {
		n.refuse("it has no misc_path, and keepalived ignores it, too")
		return nil
	}
	argv := path.command()
	if argv == nil {
		return nil
	}
	ch.Kind = spec.CheckScript
	ch.Script = spec.ScriptCheck{Command: strings.Join(argv, "\n"), User: c.scriptUser(n)}
	ch.Timeout = min(virtual.get("delay_loop").seconds(20*time.Millisecond, time.Hour, time.Minute), time.Minute)
	if t := n.get("misc_timeout"); t != nil && t.arg(0) != "0" {
		ch.Timeout = t.seconds(10*time.Millisecond, time.Minute, ch.Timeout)
	}
	if n.get("misc_dynamic") != nil {
		ch.Script.Dynamic, ch.Script.Max = true, 253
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
	ch.Kind, ch.ReplyOptional, ch.Steps = spec.CheckUDP, reply == nil, checks.StepsOf(step)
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

// common returns the checks for all real servers of a service, as these must be the same. If they differ, the first server with a check determines them.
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
			nodes[i].approximate("keepalived does not check it; here it is checked like %s, as the checks of a service are the same for all of its real servers", nodes[first].arg(0))
		default:
			nodes[i].approximate("it is checked like %s, as the checks of a service are the same for all of its real servers", nodes[first].arg(0))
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

// perServer replaces the address and the port of a real server in the arguments of its programs by environment variables, if one check can then serve
// all real servers.
func perServer(checks [][]spec.Check, nodes []*Node) {
	for j := 0; len(checks) > 0 && j < len(checks[0]); j++ {
		var changed []string
		same := true
		for i, l := range checks {
			if j >= len(l) || l[j].Script.Command == "" {
				return
			}
			same = same && l[j].Script.Command == checks[0][j].Script.Command
			changed = append(changed, withVariables(l[j].Script.Command, nodes[i].arg(0), nodes[i].arg(1)))
		}
		if same || len(slices.Compact(slices.Clone(changed))) > 1 {
			continue
		}
		for i := range checks {
			checks[i][j].Script.Command = changed[i]
		}
	}
}

// withVariables returns a shell command that reads the address and the port of its real server from the environment.
func withVariables(command, addr, port string) string {
	args := strings.Split(command, "\n")
	whole := regexp.MustCompile(`(^|[^0-9A-Fa-f.:])` + regexp.QuoteMeta(addr) + `($|[^0-9A-Fa-f.])`)
	for i, arg := range args {
		if port != "" && arg == port {
			args[i] = `"$DROVER_PORT"`
			continue
		}
		arg = "'" + strings.ReplaceAll(arg, "'", `'\''`) + "'"
		arg = whole.ReplaceAllString(arg, `$1'"$$DROVER_RIP"'$2`)
		args[i] = strings.TrimSuffix(strings.TrimPrefix(arg, "''"), "''")
	}
	return "/bin/sh\n-c\nexec " + strings.Join(args, " ")
}
