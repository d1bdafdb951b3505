package site

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/drover-lb/drover/conf"
	"github.com/drover-lb/drover/distributor/config"
	"github.com/drover-lb/drover/internal/importer"
	"github.com/drover-lb/drover/internal/plaintext"
)

// element is a listener, pool or route that was written.
type element struct {
	line int    // where it begins
	key  string // of a route
	text string // of its rule
	drop func(why string)
}

// document writes a site.
type document struct {
	*Site
	strings.Builder
	lines    int
	elements []element
	left     map[string]bool // routes that are not written, by listener and text
	broken   map[string]string
	noted    map[importer.Note]bool
}

// Document returns the configuration as text. Parts that a distributor would reject are omitted, with a comment that states the reason.
func (s *Site) Document() ([]byte, *config.File, error) {
	for _, l := range s.Listeners {
		l.prepare()
	}
	s.nameListeners()
	slices.SortStableFunc(s.Pools, func(a, b *Pool) int {
		return cmp.Or(cmp.Compare(a.At.File, b.At.File), cmp.Compare(a.At.Line, b.At.Line))
	})
	left, broken := map[string]bool{}, map[string]string{}
	for range 200 {
		if len(s.Listeners) == 0 {
			return nil, nil, errors.New("no listener could be translated")
		}
		for _, x := range s.Sections {
			x.written = false
		}
		d := document{Site: s, left: left, broken: broken, noted: map[importer.Note]bool{}}
		d.write()
		text := []byte(d.String())
		f, err := config.Parse("", text)
		var wrong conf.Errors
		if err != nil && !errors.As(err, &wrong) {
			return text, nil, err
		}
		if len(wrong) > 0 {
			fixed := false
			for _, e := range wrong {
				fixed = d.fix(e.Pos.Line, e.Place, e.Message) || fixed
			}
			if !fixed {
				return text, nil, err
			}
			continue
		}
		again := false
		for _, w := range f.Warnings {
			if strings.Contains(w.Message, "can never match: routes[") {
				if e := d.at(w.Pos.Line); e != nil && e.key != "" {
					left[e.key] = true
					again = true
					break // the others may be about this one
				}
			}
		}
		if !again {
			return text, f, nil
		}
	}
	return nil, nil, errors.New("the result is not valid after 200 corrections")
}

func (d *document) at(line int) *element {
	i, exact := slices.BinarySearchFunc(d.elements, line, func(e element, line int) int { return cmp.Compare(e.line, line) })
	if !exact {
		i--
	}
	if i < 0 {
		return nil
	}
	return &d.elements[i]
}

// fix leaves out what an error is about. It reports whether it could.
func (d *document) fix(line int, place, message string) bool {
	e := d.at(line)
	if e == nil {
		return false
	}
	if _, rest, ok := strings.Cut(place, ": "); ok {
		message = rest + ": " + message
	}
	if e.key != "" && d.dropKey(e.text, message) {
		return true
	} else if e.key != "" {
		_, again := d.broken[e.key]
		d.broken[e.key] = message
		return !again
	}
	if e.drop == nil {
		return false
	}
	e.drop(message)
	return true
}

// dropKey removes a key that can be left out from all rules with that text.
func (d *document) dropKey(text, message string) bool {
	done := false
	for _, l := range d.Listeners {
		for i := range l.Rules {
			r := &l.Rules[i]
			if k := blamed(r.Keys, message); k >= 0 && r.text() == text {
				r.By.Missing(r.Keys[k].Key + " left out: " + message)
				r.Keys = slices.Delete(slices.Clone(r.Keys), k, k+1)
				done = true
			}
		}
	}
	return done
}

func (r *Rule) text() string {
	return Mapping(r.pairs()...)
}

// prepare moves header fields that all rules change to the listener, and removes rules that can never match.
func (l *Listener) prepare() {
	for i := range l.Rules {
		if l.Rules[i].last(l.Rules[:i]) {
			l.Rules = l.Rules[:i+1]
			break
		}
	}
	if l.Protocol == "tcp" || l.Protocol == "tls" {
		return
	}
	l.request, l.response = common(l.Rules, true), common(l.Rules, false)
	l.share()
}

// last reports whether nothing is left behind a rule: it has no condition, or one without which an earlier rule has taken everything.
func (r *Rule) last(earlier Rules) bool {
	if r.broken != "" || len(r.Not) > 0 || len(r.When) > 1 {
		return false
	}
	return len(r.When) == 0 || slices.ContainsFunc(earlier, func(e Rule) bool {
		return e.broken == "" && len(e.When) == 0 && len(e.Not) == 1 && e.Not[0].within(r.When[0])
	})
}

// shared are keys that listeners and routes have.
var shared = []string{"compression", "basic_auth", "forward_auth", "max_body_size", "rate_limit", "error_pages"}

// share moves keys that all rules with a pool have to the listener, if no other rule would be subject to them.
func (l *Listener) share() {
	for _, key := range shared {
		value, all := "", true
		for i := range l.Rules {
			r := &l.Rules[i]
			at := slices.IndexFunc(r.Keys, func(p Pair) bool { return p.Key == key })
			switch {
			case r.Pool == "" && (key == "compression" || key == "max_body_size"), r.Redirect != "" && key == "error_pages":
			case at < 0 || value != "" && r.Keys[at].Value != value:
				all = false
			default:
				value = r.Keys[at].Value
			}
		}
		if !all || value == "" {
			continue
		}
		l.Keys = append(l.Keys, Pair{key, value})
		for i := range l.Rules {
			l.Rules[i].Keys = slices.DeleteFunc(slices.Clone(l.Rules[i].Keys), func(p Pair) bool { return p.Key == key })
		}
	}
}

// common removes the changes that all rules have from them, and returns them.
func common(rules Rules, request bool) (out []Header) {
	list := func(r *Rule) *[]Header {
		if request {
			return &r.Request
		}
		return &r.Response
	}
	var counts = map[Header]int{}
	n := 0
	for i := range rules {
		if request && rules[i].Pool == "" {
			continue
		}
		n++
		seen := map[Header]bool{}
		for _, h := range *list(&rules[i]) {
			if !seen[h] {
				counts[h]++
			}
			seen[h] = true
		}
	}
	if n == 0 {
		return nil
	}
	for i := range rules {
		if request && rules[i].Pool == "" {
			continue
		}
		var rest []Header
		first := out == nil
		for _, h := range *list(&rules[i]) {
			// A field that several changes are about stays with the rule, where their order is known.
			if counts[h] < n || hasOtherChange(rules, list, h) {
				rest = append(rest, h)
			} else if first {
				out = append(out, h)
			}
		}
		*list(&rules[i]) = rest
	}
	return out
}

// hasOtherChange reports whether any of the rules changes the same field in another way.
func hasOtherChange(rules Rules, list func(*Rule) *[]Header, h Header) bool {
	for i := range rules {
		for _, other := range *list(&rules[i]) {
			if other != h && strings.EqualFold(other.Name, h.Name) {
				return true
			}
		}
	}
	return false
}

// nameListeners names the listeners that share a port with others.
func (s *Site) nameListeners() {
	ports := map[int]int{}
	for _, l := range s.Listeners {
		ports[l.Port]++
	}
	taken := map[string]bool{}
	for _, l := range s.Listeners {
		if ports[l.Port] == 1 {
			continue
		}
		base := map[int]string{80: "http", 443: "https"}[l.Port]
		if base == "" {
			base = "port-" + strconv.Itoa(l.Port)
		}
		if strings.Contains(l.Address, ":") {
			base += "-ipv6"
		}
		l.name = base
		for i := 2; taken[l.name]; i++ {
			l.name = base + "-" + strconv.Itoa(i)
		}
		taken[l.name] = true
	}
}

func (l *Listener) ref() string { return cmp.Or(l.name, strconv.Itoa(l.Port)) }

func (d *document) printf(format string, args ...any) {
	text := fmt.Sprintf(format, args...)
	d.lines += strings.Count(text, "\n")
	d.WriteString(text)
}

// comments writes what is not translated exactly in sections that are not written yet.
func (d *document) comments(indent string, from []*Section) {
	for _, s := range from {
		if s == nil || s.written {
			continue
		}
		s.written = true
		d.printf("%s# %s\n", indent, plaintext.Line(s.Place.String()+": "+s.Title, 300))
		d.notes(indent, s)
	}
}

func (d *document) notes(indent string, s *Section) {
	for _, st := range s.Statements {
		if st.Outcome == 0 {
			st.Missing("Drover has no such setting")
		}
		if st.Outcome == importer.Translated || d.noted[st.Note] { // files can be included many times
			continue
		}
		d.noted[st.Note] = true
		at := fmt.Sprintf("line %d", st.Line)
		if st.File != s.File {
			at = st.Place.String()
		}
		d.printf("%s#   %s\n", indent, plaintext.Line(fmt.Sprintf("%s, %s: %s: %s", at, st.Outcome, st.What, st.Why), 1000))
	}
}

const width = 150

// item writes an element of a list, on one line if it is short.
func (d *document) item(pairs []Pair) {
	if one := Mapping(pairs...); len(one) <= width {
		d.printf("  - %s\n", one)
		return
	}
	lead := "- "
	for _, p := range pairs {
		if p.Value != "" {
			d.printf("  %s%s: %s\n", lead, p.Key, p.Value)
			lead = "  "
		}
	}
}

func (d *document) write() {
	d.printf("# Imported from %s.\n", plaintext.Line(d.Source, 200))
	// What no listener, pool or route is made from comes first.
	placed := map[*Section]bool{}
	place := func(list []*Section) {
		for _, x := range list {
			placed[x] = true
		}
	}
	sequence := d.sequence()
	for _, l := range d.Listeners {
		place(l.From)
	}
	for _, p := range d.Pools {
		place(p.From)
	}
	for i := range sequence {
		place(sequence[i].rule.From)
	}
	for _, s := range d.Sections {
		if !placed[s] && slices.ContainsFunc(s.Statements, func(st *Statement) bool { return st.Outcome != importer.Translated }) {
			d.printf("#\n")
			d.comments("", []*Section{s})
		}
	}
	d.printf("\n")
	for _, p := range d.Top {
		d.printf("%s: %s\n", p.Key, p.Value)
	}
	d.printf("listeners:\n")
	for i, l := range d.Listeners {
		d.comments("  ", l.From)
		d.element(element{drop: func(why string) { d.dropListener(i, why) }})
		pairs := []Pair{{"name", l.name}, {"address", Quote(l.Address)}, {"port", strconv.Itoa(l.Port)}}
		if l.Protocol != "http" {
			pairs = append(pairs, Pair{"protocol", l.Protocol})
		}
		d.item(append(append(pairs, l.Keys...), Pair{"request_headers", headers(l.request)}, Pair{"response_headers", headers(l.response)}))
	}
	if d.Pools == nil {
		d.printf("pools: []\n")
	} else {
		d.printf("pools:\n")
	}
	for _, p := range d.Pools {
		d.comments("  ", p.From)
		d.element(element{drop: func(why string) { p.drop(why) }})
		d.item(append([]Pair{{"name", Quote(p.Name)}}, p.Keys...))
	}
	d.printf("routes:\n")
	d.routes(sequence)
}

func (d *document) element(e element) {
	e.line = d.lines + 1
	d.elements = append(d.elements, e)
}

// harmless are keys without which nothing is open that should not be.
var harmless = []string{"compression", "error_pages", "max_body_size", "forwarded_from", "balance", "hash", "sticky", "timeout", "connect_timeout", "queue_timeout", "max_fails", "fail_timeout", "checks"}

// blamed returns the index of the key that an error is about, if it can be left out.
func blamed(keys []Pair, message string) int {
	name, _, _ := strings.Cut(message, ":")
	name, _, _ = strings.Cut(name, "[")
	if rest, ok := strings.CutPrefix(message, `unknown field "`); ok {
		name, _, _ = strings.Cut(rest, `"`)
	}
	if !slices.Contains(harmless, name) {
		return -1
	}
	return slices.IndexFunc(keys, func(k Pair) bool { return k.Key == name })
}

// drop leaves out what an error is about.
func (p *Pool) drop(why string) {
	if i := blamed(p.Keys, why); i >= 0 {
		p.note(p.Keys[i].Key+" left out: "+why, importer.NotTranslated)
		p.Keys = slices.Delete(slices.Clone(p.Keys), i, i+1)
		return
	}
	p.Keys = []Pair{{"real_servers", "[]"}}
	p.note("has no real servers: "+why, importer.NotTranslated)
}

func (p *Pool) note(why string, o importer.Outcome) {
	if len(p.From) > 0 && p.From[0] != nil {
		p.From[0].Add(p.From[0].Place, "pool "+p.Name).note(o, why)
	}
}

func (d *document) dropListener(i int, why string) {
	l := d.Listeners[i]
	for j, list := range []*[]Header{&l.request, &l.response} {
		if !strings.HasPrefix(why, []string{"request_headers", "response_headers"}[j]) || *list == nil {
			continue
		}
		for k := range l.Rules { // where it costs one route, not the listener
			r := &l.Rules[k]
			if j == 0 {
				r.Request = slices.Concat(*list, r.Request)
			} else {
				r.Response = slices.Concat(*list, r.Response)
			}
		}
		*list = nil
		return
	}
	if k := blamed(l.Keys, why); k >= 0 {
		l.From[0].Add(l.From[0].Place, "listener "+l.at()).Missing(l.Keys[k].Key + " left out: " + why)
		l.Keys = slices.Delete(slices.Clone(l.Keys), k, k+1)
		return
	}
	if len(l.From) > 0 && l.From[0] != nil {
		l.From[0].Add(l.From[0].Place, "listener "+l.at()).Missing("left out: " + why)
	}
	d.Listeners = slices.Delete(slices.Clone(d.Listeners), i, i+1)
}
