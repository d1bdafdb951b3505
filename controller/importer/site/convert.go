package site

import (
	"github.com/drover-lb/drover/controller/importer"
	"github.com/drover-lb/drover/distributor/config"
	"github.com/drover-lb/drover/internal/importer/site"
)

// The released types have their settings as text, whereas the importers build typed values.

// Site is the configuration of a distributor.
type Site struct {
	Source    string // file or directory
	Top       []Pair // keys of the file itself, such as timeouts
	Listeners []*Listener
	Pools     []*Pool
	Sections  []*Section // in the order of the source

	closures []site.Closure
}

// Listener is an address on which clients connect, with all of its rules.
type Listener struct {
	Address, Protocol string
	Port              int
	Keys              []Pair
	Rules             Rules
	From              []*Section

	plain site.Rules
}

// Pool is a group of real servers.
type Pool struct {
	Name string
	At   importer.Place
	Keys []Pair
	From []*Section
}

// Rule is an action for the requests that meet all conditions.
type Rule struct {
	When []Atom
	Not  []Atom // none of these may match
	// One of these is set. Answer is a status.
	Pool     string
	Redirect string
	Answer   int

	Status            int // of a redirect
	Body, ContentType string
	Request, Response []Header
	Keys              []Pair // further keys of the route
	From              []*Section
	By                *Statement // that selects the pool, redirect or answer

	unless [][]site.Atom
}

// Rules is a list in which the first match applies.
type Rules []Rule

func each[A, B any](list []A, convert func(A) B) (out []B) {
	for _, a := range list {
		out = append(out, convert(a))
	}
	return out
}

func releasedPair(p site.Pair) Pair       { return Pair(p) }
func (p Pair) typed() site.Pair           { return site.Pair(p) }
func releasedHeader(h site.Header) Header { return Header(h) }
func (h Header) typed() site.Header       { return site.Header(h) }

// converter copies between the two forms, and gives each section one counterpart.
type converter struct {
	typed    map[*Section]*site.Section
	released map[*site.Section]*Section
}

func newConverter() converter {
	return converter{map[*Section]*site.Section{}, map[*site.Section]*Section{nil: nil}}
}

func (c converter) releasedSections(list ...*site.Section) (out []*Section) {
	for _, s := range list {
		if _, ok := c.released[s]; !ok {
			c.released[s] = &Section{s.Place, s.Title, each(s.Statements, func(st *site.Statement) *Statement { return (*Statement)(st) })}
		}
		if s != nil {
			out = append(out, c.released[s])
		}
	}
	return out
}

func (c converter) typedSection(s *Section) *site.Section {
	if s != nil && c.typed[s] == nil {
		statements := each(s.Statements, func(st *Statement) *site.Statement { return (*site.Statement)(st) })
		c.typed[s] = &site.Section{Place: s.Place, Title: s.Title, Statements: statements}
		c.released[c.typed[s]] = s
	}
	return c.typed[s]
}

func (c converter) first(list []*Section) *site.Section {
	if len(list) == 0 {
		return nil
	}
	return c.typedSection(list[0])
}

// Convert returns the result of an importer in the released form. It is not for use outside of this module.
func Convert(in *site.Site, err error) (*Site, error) {
	if err != nil {
		return nil, err
	}
	c := newConverter()
	out := &Site{Source: in.Source, Top: each(site.Pairs(in.Globals), releasedPair), closures: in.Closures}
	out.Sections = c.releasedSections(in.Sections...)
	for _, l := range in.Listeners {
		for _, address := range l.Addresses {
			keys, from := each(site.Pairs(l.ListenerSettings), releasedPair), c.releasedSections(l.From...)
			out.Listeners = append(out.Listeners, &Listener{address, l.Protocol, l.Port, keys, c.releasedRules(l.Rules), from, l.Plain})
		}
	}
	for _, p := range in.Pools {
		out.Pools = append(out.Pools, &Pool{p.Name, p.At, each(site.Pairs(p.PoolSettings), releasedPair), c.releasedSections(p.From)})
	}
	return out, nil
}

func (c converter) releasedRules(in site.Rules) (out Rules) {
	for _, r := range in {
		x := Rule{When: each(r.When, releasedAtom), Not: each(r.Not, releasedAtom), unless: r.Unless, Pool: r.Pool}
		x.Request, x.Response = each(r.Request, releasedHeader), each(r.Response, releasedHeader)
		x.Keys, x.From, x.By = each(r.Keys(), releasedPair), c.releasedSections(r.From), (*Statement)(r.By)
		if r.Redirect != nil {
			x.Redirect, x.Status = r.Redirect.Location, r.Redirect.Status
		}
		if r.Answer != nil {
			x.Answer, x.Body, x.ContentType = r.Answer.Status, r.Answer.Body, r.Answer.ContentType
		}
		out = append(out, x)
	}
	return out
}

func (c converter) typedRules(rules Rules) (out site.Rules) {
	for _, r := range rules {
		a := &site.Action{From: c.first(r.From), By: (*site.Statement)(r.By)}
		a.Pool, a.Request, a.Response, a.More = r.Pool, each(r.Request, Header.typed), each(r.Response, Header.typed), each(r.Keys, Pair.typed)
		if r.Pool == "" && r.Redirect != "" {
			a.Redirect = &site.Redirect{Location: r.Redirect, Status: r.Status}
		} else if r.Pool == "" {
			a.Answer = &site.Answer{Status: r.Answer, Body: r.Body, ContentType: r.ContentType}
		}
		out = append(out, site.Rule{When: each(r.When, Atom.typed), Not: each(r.Not, Atom.typed), Unless: r.unless, Action: a})
	}
	return out
}

func (s *Site) typed() *site.Site {
	c := newConverter()
	out := &site.Site{Source: s.Source, Globals: site.Globals{More: each(s.Top, Pair.typed)}, Closures: s.closures}
	out.Sections = each(s.Sections, c.typedSection)
	for _, l := range s.Listeners {
		x := &site.Listener{Addresses: []string{l.Address}, Port: l.Port, Protocol: l.Protocol, From: each(l.From, c.typedSection)}
		x.More, x.Rules, x.Plain = each(l.Keys, Pair.typed), c.typedRules(l.Rules), l.plain
		out.Listeners = append(out.Listeners, x)
	}
	for _, p := range s.Pools {
		settings := site.PoolSettings{More: each(p.Keys, Pair.typed)}
		out.Pools = append(out.Pools, &site.Pool{Name: p.Name, At: p.At, From: c.first(p.From), PoolSettings: settings})
	}
	return out
}

// Choose returns the rules that apply then to requests that match e, and otherwise to the others.
func Choose(e Expr, then, otherwise Rules) Rules {
	c := newConverter()
	return c.releasedRules(site.Choose(e.typed(), c.typedRules(then), c.typedRules(otherwise)))
}

// Document returns the configuration as text, and as a distributor reads it.
func (s *Site) Document() ([]byte, *config.File, error) { return s.typed().Document() }

// Report returns the outcome of each directive, in the order of the source.
func (s *Site) Report() importer.Report { return s.typed().Report() }

// PoolName returns a valid and unused name for a pool that resembles the wanted one.
func (s *Site) PoolName(wanted string) string { return s.typed().PoolName(wanted) }

// Section starts a part of the source.
func (s *Site) Section(at importer.Place, title string) *Section {
	s.Sections = append(s.Sections, &Section{Place: at, Title: title})
	return s.Sections[len(s.Sections)-1]
}
