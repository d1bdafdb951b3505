package history

import (
	"iter"
	"slices"

	"github.com/drover-lb/drover/api/spec"
	"github.com/drover-lb/drover/api/spec/edit"
)

// Past yields the versions before a document, newest first. It may omit drains.
type Past = iter.Seq[edit.Document]

// sameServer reports whether two drains are of the same real server, in the same service.
func sameServer(a, b edit.CommandDrain) bool {
	if a.Service == nil || b.Service == nil {
		return a.Service == b.Service && a.Name == b.Name
	}
	if a.OfMember() || b.OfMember() {
		return a.Name == b.Name && (a.Service.Key == b.Service.Key || a.Service.Name == b.Service.Name)
	}
	return a.Server.Addr == b.Server.Addr && (a.Service.Key == b.Service.Key && a.Server.Port == b.Server.Port ||
		a.Service.Name == b.Service.Name && a.Name == b.Name)
}

// sameDrain is like sameServer, but also compares the start and the options.
func sameDrain(a, b edit.CommandDrain) bool {
	return sameServer(a, b) && (a.Server == nil || a.Server.Drain == b.Server.Drain)
}

// filter returns the drains of list for which others has one that is the same, or with wanted false, the rest.
func filter(list, others []edit.CommandDrain, same func(a, b edit.CommandDrain) bool, wanted bool) []edit.CommandDrain {
	return slices.DeleteFunc(slices.Clone(list), func(d edit.CommandDrain) bool {
		return slices.ContainsFunc(others, func(o edit.CommandDrain) bool { return same(d, o) }) != wanted
	})
}

// names returns the names of the real servers of drains, each once.
func names(list []edit.CommandDrain) (out []string) {
	for _, d := range list {
		if !slices.Contains(out, d.Name) {
			out = append(out, d.Name)
		}
	}
	return out
}

// find returns the service of s that has a drained server, and the index of that server; -1 if it is not listed.
func find(s *spec.Spec, d edit.CommandDrain) (*spec.Service, int) {
	svc, err := edit.Ref{Key: d.Service.Key}.Find(s)
	if err != nil {
		svc, err = edit.Ref{Name: d.Service.Name}.Find(s)
	}
	if err != nil {
		return nil, -1
	}
	ref := edit.ServerRef{Addr: d.Server.Addr, Port: d.Server.Port, Name: d.Name}
	if ref.Port == d.Service.Port {
		ref.Port = svc.Port
	}
	return svc, ref.Index(svc)
}

// listedForDrain reports whether a member of a pool is only listed to record its drain: the last version without the drain lacks it.
func listedForDrain(d edit.CommandDrain, past Past) bool {
	if d.Service.Pool == "" {
		return false
	}
	for old := range past {
		svc, i := find(old.Spec, d)
		if i < 0 || !svc.RealServers[i].Drain.On {
			return i < 0
		}
	}
	return true
}

// endDrains returns the change that ends drains.
func endDrains(list []edit.CommandDrain, past Past) edit.Change {
	return func(s *spec.Spec) error {
		for _, d := range list {
			if d.Service == nil {
				s.Distribution.Drained = slices.DeleteFunc(s.Distribution.Drained, func(name string) bool { return name == d.Name })
			} else if svc, i := find(s, d); svc != nil && d.OfMember() {
				svc.SetMemberDrain(d.Name, spec.Drain{})
			} else if i >= 0 && listedForDrain(d, past) {
				svc.RealServers = slices.Delete(svc.RealServers, i, i+1)
			} else if i >= 0 {
				svc.RealServers[i].Drain = spec.Drain{}
			}
		}
		return nil
	}
}

// without returns a document without some of its drains.
func without(doc edit.Document, list []edit.CommandDrain, past Past) (edit.Document, error) {
	if len(list) == 0 {
		return doc, nil
	}
	r, err := edit.Apply(doc.Text, endDrains(list, past))
	if err != nil {
		return edit.Document{}, err
	}
	return edit.Document{Text: r.Text, Spec: r.Spec}, nil
}

// WithoutDrains returns a document without the drains of commands. The drains of an applied file remain.
func WithoutDrains(doc edit.Document, past Past) (edit.Document, error) {
	return without(doc, doc.CommandDrains(), past)
}

// EndedDrains returns the names of the real servers that commands have drained in old, and that are not drained in next.
func EndedDrains(old, next edit.Document) []string {
	return names(slices.DeleteFunc(old.CommandDrains(), func(d edit.CommandDrain) bool {
		if d.Service == nil {
			return slices.Contains(next.Spec.Distribution.Drained, d.Name)
		}
		svc, i := find(next.Spec, d)
		return i >= 0 && svc.RealServers[i].Drain.On || svc != nil && svc.MemberDrain(d.Name).On
	}))
}
