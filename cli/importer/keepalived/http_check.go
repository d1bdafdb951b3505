package keepalived

import (
	"regexp"
	"strconv"
	"strings"

	"github.com/drover-lb/drover/api/spec"
	"github.com/drover-lb/drover/cli/importer"
	"github.com/drover-lb/drover/internal/conf/checks"
)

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
		ch.Kind = checks.HTTP
		ch.HTTP = checks.Request{Method: "GET", URI: path.arg(0), Status: statuses(u)}
		ch.SelectsRole = importer.SelectsRole(ch.HTTP.URI)
		if h := inherited("virtualhost", u, n, server, virtual); h != nil {
			ch.HTTP.Host = h.arg(0)
		}
		if n.Words[0] == "SSL_GET" {
			ch.Kind = checks.HTTPS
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
		n.approximate("certificates of real servers are not verified, as with keepalived; to verify them, replace verify: false by ca: %s",
			n.arg(0))
	}
	if n := c.ssl.get("password"); n != nil {
		n.refuse("the key must not be encrypted")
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
				o.refuse("the expression is used without the option %s", w)
			}
			flags += f
		}
	}
	for _, key := range []string{"regex_stack", "regex_min_offset", "regex_max_offset"} {
		if x := u.get(key); x != nil && key != "regex_stack" {
			x.refuse("the first 64 KiB of the response are searched")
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
