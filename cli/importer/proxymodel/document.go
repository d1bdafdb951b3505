package proxymodel

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/drover-lb/drover/cli/importer"
	"github.com/drover-lb/drover/internal/conf/distconf"
	"github.com/drover-lb/drover/internal/phrase"
)

// GeneralDifferences names what is different after every import, so that no directive is reported for it.
const GeneralDifferences = "As with any distributor, servers get its own X-Forwarded- fields and WebSocket upgrades, paths are compared " +
	"decoded, ambiguous requests get 400, and its defaults apply to timeouts, retries and TLS parameters: see docs/reference/imports.md."

// document writes a site.
type document struct {
	strings.Builder
	written map[*Section]bool
	noted   map[importer.Note]bool // a file can be included many times
}

// Document returns the configuration as text, and as a distributor reads it.
func (s *Site) Document() ([]byte, *distconf.File, error) {
	if len(s.Listeners) == 0 {
		return nil, nil, errors.New("no listener could be translated")
	}
	s.Report()
	body := document{written: map[*Section]bool{}, noted: map[importer.Note]bool{}}
	body.settings(s)
	head := document{written: body.written, noted: body.noted}
	head.comment("", "Imported from "+s.Source+".")
	head.comment("", GeneralDifferences)
	if len(s.Closures) > 0 {
		head.WriteString("#\n")
		head.comment("", "Closed, because directives are not translated:")
	}
	for _, c := range s.Closures {
		head.comment("", "  "+c.String())
	}
	for _, x := range s.Sections { // those that produce no listener, pool or route
		if !head.written[x] && slices.ContainsFunc(x.Statements, func(st *Statement) bool { return st.Outcome != importer.Translated }) {
			head.WriteString("#\n")
			head.section("", x)
		}
	}
	text := []byte(head.String() + "\n" + body.String())
	f, err := distconf.Parse("", text)
	if err == nil {
		err = f.Warnings.Refusal()
	}
	return text, f, err
}

func (d *document) settings(s *Site) {
	for _, p := range Pairs(s.Globals) {
		d.WriteString(p.Key + ": " + p.Value + "\n")
	}
	d.WriteString("listeners:\n")
	names, rules := listenerNames(s.Listeners), make([]Rules, len(s.Listeners))
	for i, l := range s.Listeners {
		var own listener
		own, rules[i] = l.split()
		own.Name = names[i]
		d.item(own, l.From...)
	}
	if len(s.Pools) == 0 {
		d.WriteString("pools: []\n")
	} else {
		d.WriteString("pools:\n")
	}
	for _, p := range s.Pools {
		d.item(p, p.From)
	}
	if len(s.draftPools) > 0 {
		d.comment("  ", "For the closed routes:")
	}
	for _, p := range s.draftPools {
		d.commentedItem(p)
	}
	d.WriteString("routes:\n")
	ended, named := make([]bool, len(s.Listeners)), map[string]int{}
	explicit := len(s.Listeners) > 1 && slices.ContainsFunc(s.Listeners, (*Listener).restrictsNames)
	for _, e := range sequence(s.Listeners, rules) {
		// A route needs no condition on the listener if all others have no request left.
		needed := e.route.WithoutTLS || (explicit && e.route.Pool != "")
		for i, l := range s.Listeners {
			if slices.Contains(e.listeners, i) {
				e.route.Listener = append(e.route.Listener, cmp.Or(names[i], strconv.Itoa(l.Port)))
			} else if !ended[i] {
				needed = true
			}
		}
		if !needed {
			e.route.Listener = nil
		}
		if s.PublishesPage {
			e.route.Name = e.route.nextName(named)
		}
		if e.action.remark != "" {
			d.comment("  ", e.action.remark)
		}
		d.section("  ", e.action.From)
		d.draftRoute(e.route, e.action)
		d.item(e.route)
		for _, i := range e.ends {
			ended[i] = true
		}
	}
}

// listenerNames returns names for the listeners that share a port, and "" for the others.
func listenerNames(listeners []*Listener) []string {
	ports := map[int]int{}
	for _, l := range listeners {
		ports[l.Port]++
	}
	names := make([]string, len(listeners))
	for i, l := range listeners {
		if ports[l.Port] == 1 {
			continue
		}
		base := cmp.Or(map[int]string{80: HTTP, 443: HTTPS}[l.Port], "port-"+strconv.Itoa(l.Port))
		if strings.Contains(l.Addresses[0], ":") {
			base += "-ipv6"
		}
		name := base
		for n := 2; slices.Contains(names, name); n++ {
			name = base + "-" + strconv.Itoa(n)
		}
		names[i] = name
	}
	return names
}

// item writes an element of a list, after the notes of the sections from which it is generated.
func (d *document) item(v any, from ...*Section) {
	for _, s := range from {
		d.section("  ", s)
	}
	encode(v).write(&d.Builder, "  - ")
}

// section writes the title of a section and its directives that are not translated exactly, unless it is written already.
func (d *document) section(indent string, s *Section) {
	if s == nil || d.written[s] {
		return
	}
	d.written[s] = true
	d.comment(indent, s.Place.String()+": "+s.Title)
	for _, st := range s.Statements {
		if st.Outcome == importer.Translated || d.noted[st.Note] {
			continue
		}
		d.noted[st.Note] = true
		at := fmt.Sprintf("line %d", st.Line)
		if st.File != s.File {
			at = st.Place.String()
		}
		d.comment(indent, fmt.Sprintf("  %s, %s: %s: %s", at, st.Outcome, st.What, st.Why))
	}
}

// comment writes a text on as many lines as it needs.
func (d *document) comment(indent, text string) {
	line := indent + "#" + text[:len(text)-len(strings.TrimLeft(text, " "))]
	for i, word := range strings.Fields(phrase.Line(text, 2000)) {
		if i > 0 && len(line)+1+len(word) > width {
			d.WriteString(line + "\n")
			line = indent + "#    "
		}
		line += " " + word
	}
	d.WriteString(line + "\n")
}

// restrictsNames reports whether the listener restricts host names in its handshakes. A distributor then closes these hosts on other
// listeners, unless their routes name those listeners.
func (l *Listener) restrictsNames() bool {
	required := func(a ClientAuth) bool { return len(a.Hosts) > 0 && a.Mode != "optional" }
	byName := func(r Rule) bool {
		return slices.ContainsFunc(r.When, func(a Atom) bool { return a.Key == KeyServerName || a.Key == KeySpelledName })
	}
	return l.requests() && (slices.ContainsFunc(l.ClientAuth, required) || slices.ContainsFunc(l.Rules, byName))
}
