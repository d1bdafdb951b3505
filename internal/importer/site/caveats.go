package site

import "slices"

// AddCaveat records a difference that no directive causes.
func (s *Site) AddCaveat(text string) {
	if !slices.Contains(s.caveats, text) {
		s.caveats = append(s.caveats, text)
	}
}

// Caveats returns the differences between the programs that affect this site. Unlike notes, they leave the translation exact.
func (s *Site) Caveats() (out []string) {
	if slices.ContainsFunc(s.Listeners, (*Listener).requests) {
		out = append(out, "the header of a request can have 64 KiB, so servers get some requests that the old proxy refused for their size",
			"paths that begin with // and other ambiguous requests get 400")
	}
	if slices.ContainsFunc(s.Listeners, (*Listener).dependsOnPath) {
		text := "routes match and rewrite paths without their parameters (/a;b=1)"
		if !s.Decodes {
			text += " and after decoding them (/%61)"
		}
		out = append(out, text+", so such a request can get another pool, target or redirect, or 400")
	}
	if slices.ContainsFunc(s.Pools, func(p *Pool) bool { return p.Hash != Hash{} }) {
		out = append(out, "hashes differ, so a client or key can move to another server once")
	}
	return append(out, s.caveats...)
}

func (l *Listener) dependsOnPath() bool {
	return slices.ContainsFunc(l.Rules, func(r Rule) bool {
		return r.Rewrite.Changed() || r.StripPrefix != "" ||
			slices.ContainsFunc(r.literals(), func(x Literal) bool { return x.Key == KeyPath && !r.guard })
	})
}
