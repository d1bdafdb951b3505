package keepalived

import (
	"fmt"
	"slices"
	"strings"

	"github.com/drover-lb/drover/cli/importer"
)

// otherHosts tracks the lines that begin with @ID or @^ID.
type otherHosts struct {
	named       bool                    // a line has the ID of this host
	lines       []*statement            // notes for the lines that depend on another ID, or that exclude this host
	definitions map[string][]*statement // the lines that define a parameter, by its name
}

// condition returns a line without its @ID or @^ID; "" if it does not apply to this host.
func (r *reader) condition(line string, at importer.Place) string {
	end := strings.IndexAny(line, " \t")
	if end < 0 {
		return ""
	}
	host, rest := line[:end], trim(line[end:])
	id, negated := strings.CutPrefix(host[1:], "^")
	applies := (id == r.id) != negated
	r.hosts.named = r.hosts.named || id == r.id
	if applies && !negated {
		return rest
	}
	s := r.note(rest, at, importer.Translated, "it applies to all other hosts")
	r.hosts.lines = append(r.hosts.lines, s)
	if applies {
		return rest
	}
	s.host, s.why = host, "it is for other hosts ("+host+")"
	if name, _, ok := definition(rest); ok {
		r.hosts.definitions[name] = append(r.hosts.definitions[name], s)
	} else if mayServe(s.Words[0]) {
		markServing([]*statement{s})
	}
	return ""
}

// mayServe reports whether a line with this first word concerns VIPs or servers, wherever it is. What an include, a parameter or a
// sequence produces on another host is unknown.
func mayServe(word string) bool {
	if strings.HasPrefix(word, "include") || strings.IndexAny(word, "$~") == 0 {
		return true
	}
	return word == "vrrp_instance" || topLevel[word].serves || instanceLevel[word].serves
}

// variantsIn returns the definitions for other hosts of the parameters in a line.
func (h *otherHosts) variantsIn(line string) (out []*statement) {
	if len(h.definitions) == 0 {
		return nil
	}
	for _, m := range reference.FindAllStringSubmatch(line, -1) {
		out = append(out, h.definitions[m[1]]...)
	}
	return out
}

// inherit records that a parameter is defined by means of others, which differ between hosts.
func (h *otherHosts) inherit(name string, variants []*statement) {
	for _, s := range variants {
		if !slices.Contains(h.definitions[name], s) {
			h.definitions[name] = append(h.definitions[name], s)
		}
	}
}

// markServing reports lines for other hosts that concern VIPs or servers.
func markServing(lines []*statement) {
	for _, s := range lines {
		s.refuse("it is for other hosts (%s), but all directors share the VIPs and servers of the host that --config-id names", s.host)
	}
}

// requireNamed reports all conditional lines if none of them names this host, which is then probably not the host of the file.
func (h *otherHosts) requireNamed(id string) {
	if h.named {
		return
	}
	for _, s := range h.lines {
		s.outcome = importer.NotTranslated
		s.why += fmt.Sprintf(", and no line names this one, %q: select the host of the file with --config-id", id)
		if s.host == "" {
			s.why = fmt.Sprintf("it depends on the host, and no line names this one, %q: select the host of the file with --config-id", id)
		}
	}
}
