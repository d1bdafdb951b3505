package spec

import (
	"fmt"
	"slices"
	"strings"

	"github.com/drover-lb/drover/internal/conf"
	"github.com/drover-lb/drover/internal/conf/clusterconf"
)

// MemberDrain is an operator's drain of a pool's member. It belongs to the node, whichever address that has.
type MemberDrain struct {
	Name  string // of the node
	Drain Drain
}

type rawMemberDrain struct {
	Name  conf.Value        `yaml:"name"`
	Drain conf.At[rawDrain] `yaml:"drain"`
}

// MemberDrain returns the operator's drain of a node; the zero value if there is none.
func (s *Service) MemberDrain(name string) Drain {
	for _, m := range s.DrainedMembers {
		if m.Name == name {
			return m.Drain
		}
	}
	return s.Member(name).Drain
}

// MemberDrains returns the drains in DrainedMembers and in Members.
func (s *Service) MemberDrains() []MemberDrain {
	out := slices.Clone(s.DrainedMembers)
	for _, m := range s.Members {
		if m.Drain.On {
			out = append(out, MemberDrain{m.Name, m.Drain})
		}
	}
	return out
}

// SetMemberDrain starts or changes the drain of a node. The zero value ends it. A new drain is added to DrainedMembers.
func (s *Service) SetMemberDrain(name string, d Drain) {
	if m := s.Member(name); m.Drain.On {
		m.Drain = d
		s.SetMember(m)
		return
	}
	switch i := slices.IndexFunc(s.DrainedMembers, func(m MemberDrain) bool { return m.Name == name }); {
	case i >= 0 && d.On:
		s.DrainedMembers[i].Drain = d
	case i >= 0:
		s.DrainedMembers = slices.Delete(s.DrainedMembers, i, i+1)
	case d.On:
		s.DrainedMembers = append(s.DrainedMembers, MemberDrain{name, d})
	}
}

func (s *serviceReader) drainedMembers() {
	for i, raw := range s.raw.DrainedMembers {
		r, name := s.r.In("drained_members[%d]", i), raw.V.Name
		d := Drain{On: true, DrainPolicy: s.svc.Drain}
		if raw.V.Drain.Set {
			d = readDrain(r, raw.V.Drain, s.svc.Drain)
		}
		switch {
		case !s.raw.Pool.Set:
			r.Errorf(raw.Pos, "", "requires pool: to drain a listed server, set drain in real_servers")
		case !r.Required(name, "name", raw.Pos):
		case !clusterconf.ValidName(name.Text):
			r.Errorf(name.Pos, "name", "%q must be %s", name.Text, clusterconf.NameRule)
		case s.svc.Member(name.Text).Drain.On:
			r.Errorf(name.Pos, "name", "%q is also drained in members: remove one of the two drains", name.Text)
		case s.svc.MemberDrain(name.Text).On:
			r.Errorf(name.Pos, "name", "%q is listed twice", name.Text)
		default:
			s.svc.SetMemberDrain(strings.Clone(name.Text), d)
		}
	}
}

// drainedMemberLines formats each drained member with the options that differ from def.
func (s *Service) drainedMemberLines(def DrainPolicy) (lines []string) {
	for _, m := range s.DrainedMembers {
		lines = append(lines, fmt.Sprintf("{name: %s, drain: %s}", conf.FormatText(m.Name), m.Drain.text(def)))
	}
	return lines
}
