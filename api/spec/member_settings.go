package spec

import (
	"fmt"
	"math"
	"slices"
	"strings"

	"github.com/drover-lb/drover/internal/conf"
	"github.com/drover-lb/drover/internal/conf/clusterconf"
)

// MemberSettings are the settings of a pool's member in one service. They belong to the node, whichever address that has.
type MemberSettings struct {
	Name string // of the node
	// Weight replaces the weight in the file of its agent if HasWeight is set.
	Weight       uint32
	HasWeight    bool
	Upper, Lower uint32 // thresholds of connections
	Backup       bool
	Drain        Drain
}

// EffectiveWeight returns the weight of the member if its agent announces a weight. The share of its pool does not affect it.
func (m MemberSettings) EffectiveWeight(announced uint32) uint32 {
	if m.HasWeight {
		return m.Weight
	}
	return announced
}

type rawMember struct {
	Name           conf.Value        `yaml:"name"`
	Weight         conf.Value        `yaml:"weight"`
	UpperThreshold conf.Value        `yaml:"upper_threshold"`
	LowerThreshold conf.Value        `yaml:"lower_threshold"`
	Backup         conf.Value        `yaml:"backup"`
	Drain          conf.At[rawDrain] `yaml:"drain"`
}

// Member returns the settings of a node, which have only its name if there are none.
func (s *Service) Member(name string) MemberSettings {
	if i := s.memberIndex(name); i >= 0 {
		return s.Members[i]
	}
	return MemberSettings{Name: name}
}

// SetMember replaces the settings of a node. It removes them if they have only a name.
func (s *Service) SetMember(m MemberSettings) {
	switch i, empty := s.memberIndex(m.Name), m == (MemberSettings{Name: m.Name}); {
	case i >= 0 && empty:
		s.Members = slices.Delete(s.Members, i, i+1)
	case i >= 0:
		s.Members[i] = m
	case !empty:
		s.Members = append(s.Members, m)
	}
}

func (s *Service) memberIndex(name string) int {
	return slices.IndexFunc(s.Members, func(m MemberSettings) bool { return m.Name == name })
}

// membersByName returns the settings of the members, including the drains in DrainedMembers.
func (s *Service) membersByName() map[string]MemberSettings {
	out := make(map[string]MemberSettings, len(s.Members)+len(s.DrainedMembers))
	for _, m := range s.Members {
		out[m.Name] = m
	}
	for _, d := range s.DrainedMembers {
		m := out[d.Name]
		m.Drain = d.Drain
		out[d.Name] = m
	}
	return out
}

// members reads the settings of the members of the service's pools.
func (s *serviceReader) members() {
	seen := make(map[string]bool)
	for i := range s.raw.Members {
		raw, pos := &s.raw.Members[i].V, s.raw.Members[i].Pos
		r := s.r.In("%s", label("members", i, raw.Name))
		m := MemberSettings{Name: strings.Clone(raw.Name.Text), HasWeight: raw.Weight.Set,
			Weight: uint32(r.Int(raw.Weight, "weight", 0, math.MaxUint16, 0)),
			Backup: s.backup(r, raw.Backup), Drain: readDrain(r, raw.Drain, s.svc.Drain)}
		m.Upper, m.Lower, _ = readThresholds(r, raw.UpperThreshold, raw.LowerThreshold)
		switch {
		case !s.raw.Pool.Set:
			r.Errorf(pos, "", "requires pool: for a listed server, set these keys in real_servers")
		case !r.Required(raw.Name, "name", pos):
		case !clusterconf.ValidName(m.Name):
			r.Errorf(raw.Name.Pos, "name", "%q must be %s", m.Name, clusterconf.NameRule)
		case seen[m.Name]:
			r.Errorf(raw.Name.Pos, "name", "%q is listed twice", m.Name)
		default:
			s.svc.Members, seen[m.Name] = append(s.svc.Members, m), true
		}
	}
}

// memberLines formats the settings of each member. def is the drain policy that is omitted.
func (s *Service) memberLines(def DrainPolicy) (lines []string) {
	for _, m := range s.Members {
		text := "{name: " + conf.FormatText(m.Name)
		if m.HasWeight {
			text += fmt.Sprint(", weight: ", m.Weight)
		}
		if m.Upper != 0 {
			text += fmt.Sprint(", upper_threshold: ", m.Upper)
		}
		if m.Lower != 0 {
			text += fmt.Sprint(", lower_threshold: ", m.Lower)
		}
		if m.Backup {
			text += ", backup: true"
		}
		if m.Drain.On {
			text += ", drain: " + m.Drain.text(def)
		}
		lines = append(lines, text+"}")
	}
	return lines
}
