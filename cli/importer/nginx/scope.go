package nginx

import "slices"

// scope is a block, whose directives also apply to the blocks inside it.
type scope struct {
	outer *scope
	block []*directive
	of    *directive // the location; nil in a server and above
	// conditional marks if and limit_except, which inherit the content handler of their location.
	conditional bool

	// Built on first use, when the block is complete. Each request walks the blocks around it, which can have thousands of directives.
	byName map[string][]int // positions in block
	inner  []*location
}

// positions returns the positions of the block's own directives by name.
func (s *scope) positions() map[string][]int {
	if s.byName == nil {
		s.byName = map[string][]int{}
		for i, d := range s.block {
			s.byName[d.name] = append(s.byName[d.name], i)
		}
	}
	return s.byName
}

// own returns the block's own directives with these names, in their order.
func (s *scope) own(names ...string) (out []*directive) {
	var positions []int
	for _, name := range names {
		positions = append(positions, s.positions()[name]...)
	}
	slices.Sort(positions)
	for _, i := range positions {
		out = append(out, s.block[i])
	}
	return out
}

// has reports whether the block itself has a directive.
func (s *scope) has(name string) bool { return s.positions()[name] != nil }

// all returns the directives with these names in the innermost block that has any.
func (s *scope) all(names ...string) (out []*directive) {
	for ; s != nil && out == nil; s = s.outer {
		out = s.own(names...)
	}
	return out
}

// last returns the directive with that name that is in force, or nil.
func (s *scope) last(name string) *directive {
	if list := s.all(name); list != nil {
		return list[len(list)-1]
	}
	return nil
}

// on reports whether a switch is set to on.
func (s *scope) on(name string) bool { return s.last(name).arg(0) == "on" }

// accumulated returns the directives with these names in the block and in all blocks around it, the innermost first.
func (s *scope) accumulated(names ...string) (out []*directive) {
	for ; s != nil; s = s.outer {
		out = append(out, s.own(names...)...)
	}
	return out
}

// own returns the first directive with that name in a block, or nil.
func own(block []*directive, name string) *directive {
	if i := slices.IndexFunc(block, func(d *directive) bool { return d.name == name }); i >= 0 {
		return block[i]
	}
	return nil
}

// descendants returns the directives with that name in a block and the blocks inside it, other than upstream.
func descendants(block []*directive, name string) (out []*directive) {
	for _, d := range block {
		if d.name == name {
			out = append(out, d)
		}
		if d.name != "upstream" && !slices.Contains(dataBlocks, d.name) {
			out = append(out, descendants(d.block, name)...)
		}
	}
	return out
}

// reader reads the directives of a scope, and records which ones it has translated.
type reader struct {
	from *scope
	used map[string]bool
}

func newReader(s *scope) reader { return reader{s, map[string]bool{}} }

// takeAll returns the directives in force with these names. The caller must translate all of them, or close the scope.
func (r reader) takeAll(names ...string) []*directive {
	for _, name := range names {
		r.used[name] = true
	}
	list := r.from.all(names...)
	for _, d := range list {
		d.st.Done("")
	}
	return list
}

// take is takeAll for a directive that a block can have once. It returns nil if there is none.
func (r reader) take(name string) *directive {
	if list := r.takeAll(name); list != nil {
		return list[len(list)-1]
	}
	return nil
}
