package spec

import (
	"bytes"
	"slices"
	"strings"
)

// DiffSettings returns the differences between two specifications that are not visible in the kernel's IPVS table: VIPs, the configuration
// of distributors, session ticket keys, timeouts, and for services in both specifications names, pools, checks, health and drain options,
// and adaptive weights. Each line is in the format of the configuration file, after "- " if it was removed, or "+ " if it was added.
//
// Deprecated: use [Compare], which covers every key.
func DiffSettings(old, s *Spec) (lines []string) {
	vips := func(s *Spec) (out []string) {
		for i := range s.VIPs {
			out = append(out, "vip: "+s.VIPs[i].Format())
		}
		return out
	}
	lines = differing(nil, "", vips(old), vips(s))
	keys := func(s *Spec) (out []string) {
		for i := range s.Tickets {
			out = append(out, "tickets: "+s.Tickets[i].Format())
		}
		return out
	}
	lines = differing(lines, "", keys(old), keys(s))
	timeouts := func(s *Spec) (out []string) {
		if text := FormatTimeouts(s.Timeouts); text != "" {
			out = append(out, "timeouts: "+text)
		}
		return out
	}
	lines = differing(lines, "", timeouts(old), timeouts(s))
	lines = differing(lines, "", old.Distribution.settings(), s.Distribution.settings())
	for i := range s.Services {
		now := &s.Services[i]
		j := slices.IndexFunc(old.Services, func(x Service) bool { return x.Key == now.Key })
		if j < 0 {
			continue // the whole service is new, which the table shows
		}
		lines = differing(lines, now.Name+": ", old.Services[j].settings(now), now.settings(now))
	}
	return lines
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

// differing appends the lines that are in only one of the two lists.
func differing(out []string, place string, old, now []string) []string {
	for _, l := range old {
		if !slices.Contains(now, l) {
			out = append(out, "- "+place+l)
		}
	}
	for _, l := range now {
		if !slices.Contains(old, l) {
			out = append(out, "+ "+place+l)
		}
	}
	return out
}
