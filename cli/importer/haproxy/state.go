package haproxy

import (
	"maps"
	"slices"

	"github.com/drover-lb/drover/cli/importer/proxymodel"
)

// state is what is known of a request at some point of its evaluation. It is a value: each branch has its own.
type state struct {
	proxy   *section // whose rules and ACLs apply
	backend *section // nil until one is selected
	by      *line    // that has selected the backend
	line    *line    // whose condition is being evaluated

	edits       []edit // of the request's fields, in order
	response    []proxymodel.Header
	cookieFlags []proxymodel.CookieFlags
	path        proxymodel.Path
	vars        map[string]stored
	limits      proxymodel.Policy
	users       map[string]bool // whether the request has the password of a user in a list, by the key of the list

	timeouts struct{ server, tunnel *line } // of set-timeout

	hello        bool // a ClientHello has arrived
	early        bool // a ClientHello is still to arrive
	host         hostSpelling
	inConnection bool // tcp-request connection is being evaluated, before the PROXY protocol
	sourceSet    bool // the rule setSource has been evaluated
	inResponse   bool
}

// edit is a change of the request's fields as HAProxy makes it.
type edit struct {
	proxymodel.Header
	unknown bool // the value has no translation
	implied bool // a distributor has the same effect by default
}

// stored is the value of a variable: a sample, and the state in which it was taken.
type stored struct {
	sample
	state *state // nil if the value is not known
}

func (s state) edited(e edit) state {
	s.edits = append(slices.Clip(s.edits), e)
	return s
}

// with returns a copy of a map with another entry.
func with[V any](m map[string]V, key string, value V) map[string]V {
	out := map[string]V{}
	maps.Copy(out, m)
	out[key] = value
	return out
}

// requestChanges returns the changes that a route needs.
func (s state) requestChanges() (out []proxymodel.Header) {
	for _, e := range s.edits {
		switch {
		case e.implied:
			out = slices.DeleteFunc(slices.Clone(out), func(h proxymodel.Header) bool { return e.Matches(h.Name) })
		case e.unknown:
			out = proxymodel.Apply(out, proxymodel.Header{Op: proxymodel.OpRemove, Name: e.Name})
		default:
			out = proxymodel.Apply(out, e.Header)
		}
	}
	return out
}

// field returns the values that rules have given to a field, and whether it still has the client's.
func (s state) field(name string) (values []edit, original bool) {
	original = true
	for _, e := range s.edits {
		if !e.Matches(name) {
			continue
		}
		if e.Op != proxymodel.OpAdd {
			values, original = nil, false
		}
		if e.Op != proxymodel.OpRemove {
			values = append(values, e)
		}
	}
	return values, original
}

// hasOriginalPath reports whether samples return the path that the client has sent.
func (s state) hasOriginalPath() bool { return !s.path.Changed() && !s.inResponse }
