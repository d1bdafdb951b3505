package site

import (
	"slices"

	"github.com/drover-lb/drover/distributor/config"
	"github.com/drover-lb/drover/internal/importer"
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

	unless [][]Atom
}

// Rules is a list in which the first match applies.
type Rules []Rule

// Convert returns the result of an importer in the released form. It is not for use outside of this module.
func Convert(in *site.Site, err error) (*Site, error) {
	if err != nil {
		return nil, err
	}
	out := &Site{Source: in.Source, Top: site.Pairs(in.Globals), Sections: in.Sections, closures: in.Closures}
	for _, l := range in.Listeners {
		for _, address := range l.Addresses {
			keys := site.Pairs(l.ListenerSettings)
			out.Listeners = append(out.Listeners, &Listener{address, l.Protocol, l.Port, keys, released(l.Rules), l.From, l.Plain})
		}
	}
	for _, p := range in.Pools {
		out.Pools = append(out.Pools, &Pool{p.Name, p.At, site.Pairs(p.PoolSettings), sections(p.From)})
	}
	return out, nil
}

func sections(s *Section) []*Section {
	return slices.DeleteFunc([]*Section{s}, func(s *Section) bool { return s == nil })
}

func first(list []*Section) *Section { return append(slices.Clip(list), nil)[0] }

func released(in site.Rules) (out Rules) {
	for _, r := range in {
		x := Rule{When: r.When, Not: r.Not, unless: r.Unless, Pool: r.Pool, Request: r.Request, Response: r.Response}
		x.Keys, x.From, x.By = r.Keys(), sections(r.From), r.By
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

func (rules Rules) typed() (out site.Rules) {
	for _, r := range rules {
		a := &site.Action{From: first(r.From), By: r.By}
		a.Pool, a.Request, a.Response, a.More = r.Pool, r.Request, r.Response, r.Keys
		if r.Pool == "" && r.Redirect != "" {
			a.Redirect = &site.Redirect{Location: r.Redirect, Status: r.Status}
		} else if r.Pool == "" {
			a.Answer = &site.Answer{Status: r.Answer, Body: r.Body, ContentType: r.ContentType}
		}
		out = append(out, site.Rule{When: r.When, Not: r.Not, Unless: r.unless, Action: a})
	}
	return out
}

func (s *Site) typed() *site.Site {
	out := &site.Site{Source: s.Source, Globals: site.Globals{More: s.Top}, Sections: s.Sections, Closures: s.closures}
	for _, l := range s.Listeners {
		x := &site.Listener{Addresses: []string{l.Address}, Port: l.Port, Protocol: l.Protocol, From: l.From}
		x.More, x.Rules, x.Plain = l.Keys, l.Rules.typed(), l.plain
		out.Listeners = append(out.Listeners, x)
	}
	for _, p := range s.Pools {
		out.Pools = append(out.Pools, &site.Pool{Name: p.Name, At: p.At, From: first(p.From), PoolSettings: site.PoolSettings{More: p.Keys}})
	}
	return out
}

// Choose returns the rules that apply then to requests that match e, and otherwise to the others.
func Choose(e Expr, then, otherwise Rules) Rules {
	return released(site.Choose(e, then.typed(), otherwise.typed()))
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
