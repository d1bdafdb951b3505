package spec

import (
	"bytes"
	"fmt"
	"slices"
	"strings"

	"github.com/drover-lb/drover/internal/conf/listdiff"
	"github.com/drover-lb/drover/ipvs"
)

// Compare returns all differences between two specifications, one per line, in the format of the configuration file: after "- " what only
// old has, after "+ " what only next has, and after "~ " the lists whose order differs. It compares the formatted specifications, so it
// covers every key. The result is empty exactly if they are equal.
func Compare(old, next *Spec) (lines []string) {
	a, b := *old, *next
	if slices.Equal(a.VIPs, b.VIPs) { // a source may have thousands
		a.VIPs, b.VIPs = nil, nil
	}
	before, after := a.sections(), b.sections()
	var keys []string
	for _, x := range slices.Concat(before, after) {
		if !slices.Contains(keys, x.key) {
			keys = append(keys, x.key)
			lines = appendDifferences(lines, sectionLabel(x.key), x.key, elementsOf(before, x.key), elementsOf(after, x.key))
		}
	}
	lines = append(lines, compareServices(old.Services, next.Services)...)
	if len(lines) == 0 && !old.Equal(next) {
		lines = append(lines, "~ the specifications differ")
	}
	return lines
}

// sections returns the top-level keys of s other than services, each with its elements or its value.
func (s *Spec) sections() (out []keyed) {
	rest := *s
	rest.Services = nil
	for line := range bytes.Lines(rest.Format()) {
		text := strings.TrimSpace(string(line))
		if line[0] == ' ' {
			last := &out[len(out)-1]
			last.list = append(last.list, strings.TrimPrefix(text, "- "))
			continue
		}
		key, value, _ := strings.Cut(text, ":")
		section := keyed{key: key}
		if value = strings.TrimSpace(value); value != "" && value != "[]" {
			section.list = []string{value}
		}
		out = append(out, section)
	}
	return out
}

func elementsOf(sections []keyed, key string) []string {
	if i := slices.IndexFunc(sections, func(x keyed) bool { return x.key == key }); i >= 0 {
		return sections[i].list
	}
	return nil
}

// sectionLabel returns the prefix for the elements of a top-level key.
func sectionLabel(key string) string {
	switch key {
	case "vips", "listeners", "pools", "routes", "sources":
		key = strings.TrimSuffix(key, "s")
	}
	return key + ": "
}

// compareServices matches services by their keys, as the kernel does.
func compareServices(old, next []Service) (lines []string) {
	if !sameKeys(old, next) {
		return compareByKey(old, next)
	}
	for i := range next {
		if !old[i].Equal(&next[i]) {
			lines = append(lines, compareService(&old[i], &next[i])...)
		}
	}
	return lines
}

// sameKeys reports whether two lists have the same services in the same order.
func sameKeys(a, b []Service) bool {
	for i := range min(len(a), len(b)) {
		if a[i].Key != b[i].Key {
			return false
		}
	}
	return len(a) == len(b)
}

func compareByKey(old, next []Service) (lines []string) {
	index := func(list []Service) (byKey map[ipvs.Key]*Service, keys []string) {
		byKey = make(map[ipvs.Key]*Service, len(list))
		for i := range list {
			byKey[list[i].Key] = &list[i]
			keys = append(keys, list[i].Key.String())
		}
		return byKey, keys
	}
	before, oldKeys := index(old)
	after, nextKeys := index(next)
	for i := range old {
		if after[old[i].Key] == nil {
			lines = append(lines, "- service: "+old[i].title())
		}
	}
	for i := range next {
		s, was := &next[i], before[next[i].Key]
		switch {
		case was == nil:
			lines = append(lines, "+ service: "+s.title())
			bare := Service{Name: s.Name, Service: ipvs.Service{Key: s.Key, Scheduler: s.Scheduler}, Ports: s.Ports}
			lines = append(lines, added(compareService(&bare, s))...)
		case !was.Equal(s):
			lines = append(lines, compareService(was, s)...)
		}
	}
	if reordered(oldKeys, nextKeys) {
		lines = append(lines, "~ the order of services differs")
	}
	return lines
}

// added returns the lines of a comparison that start with "+".
func added(lines []string) []string {
	return slices.DeleteFunc(lines, func(l string) bool { return l[0] != '+' })
}

// compareService only formats the parts that differ, because that takes much longer than comparing them.
func compareService(old, next *Service) (lines []string) {
	a, b := *old, *next
	a.RealServers, b.RealServers, a.DrainedMembers, b.DrainedMembers = nil, nil, nil, nil
	a.Members, b.Members = nil, nil
	if !a.Equal(&b) {
		lines = appendDifferences(nil, next.Name+": ", "checks of "+next.Name, a.settings(old), b.settings(next))
	}
	lines = appendDifferences(lines, next.Name+": real server: ", "drained members of "+next.Name,
		old.drainedMemberLines(DrainPolicy{}), next.drainedMemberLines(DrainPolicy{}))
	if !slices.Equal(old.Members, next.Members) {
		lines = appendDifferences(lines, next.Name+": member: ", "members of "+next.Name,
			old.memberLines(DrainPolicy{}), next.memberLines(DrainPolicy{}))
	}
	a.RealServers, b.RealServers = old.RealServers, next.RealServers
	if a.Port == b.Port {
		a.RealServers, b.RealServers = listdiff.Trim(a.RealServers, b.RealServers)
	}
	return appendDifferences(lines, next.Name+": real server: ", "real servers of "+next.Name, a.serverLines(), b.serverLines())
}

// title returns the name of a service, with its key if that differs.
func (s *Service) title() string {
	if s.Name == s.Endpoint() {
		return s.Name
	}
	return fmt.Sprintf("%s (%s)", s.Name, s.Endpoint())
}

// serverLines formats the real servers without the defaults of their service, so that each line is complete.
func (s *Service) serverLines() []string {
	lines := make([]string, len(s.RealServers))
	for i := range s.RealServers {
		lines[i] = s.RealServers[i].Format(s.Port, ipvs.DirectRoute, DrainPolicy{})
	}
	return lines
}

// appendDifferences appends the elements that are in only one of two lists, after label, and a line if the others are in another order.
func appendDifferences(lines []string, label, list string, old, next []string) []string {
	for _, e := range missing(old, next) {
		lines = append(lines, "- "+label+e)
	}
	for _, e := range missing(next, old) {
		lines = append(lines, "+ "+label+e)
	}
	if min(len(old), len(next)) > 1 && reordered(old, next) {
		lines = append(lines, "~ the order of "+list+" differs")
	}
	return lines
}

// partition splits list into the elements that other has too, and the rest. Each element of other matches once.
func partition(list, other []string) (common, rest []string) {
	left := make(map[string]int, len(other))
	for _, e := range other {
		left[e]++
	}
	for _, e := range list {
		if left[e] > 0 {
			left[e]--
			common = append(common, e)
		} else {
			rest = append(rest, e)
		}
	}
	return common, rest
}

// missing returns the elements of list that other lacks.
func missing(list, other []string) []string {
	_, rest := partition(list, other)
	return rest
}

// reordered reports whether the elements that two lists share are in another order.
func reordered(a, b []string) bool {
	inA, _ := partition(a, b)
	inB, _ := partition(b, a)
	return !slices.Equal(inA, inB)
}

// settings returns the lines of s in a file, with the table settings of the service same.
func (s *Service) settings(same *Service) (lines []string) {
	x := *s
	x.Service, x.RealServers = same.Service, nil
	for line := range bytes.Lines(x.Format()) {
		switch text := strings.TrimSpace(string(line)); {
		case text == "checks:":
		case strings.HasPrefix(text, "- {"):
			lines = append(lines, "check: "+text[len("- "):])
		default:
			lines = append(lines, strings.TrimPrefix(text, "- "))
		}
	}
	return lines
}
