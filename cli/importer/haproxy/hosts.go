package haproxy

import (
	"strings"

	"github.com/drover-lb/drover/cli/importer/proxymodel"
)

// hostSpelling is a class of Host fields. HAProxy compares the field as it is, whereas the host of a route ignores the port, a
// trailing dot and the letter case. The rules are therefore evaluated for each class that their conditions distinguish.
type hostSpelling uint8

const (
	plainHost     hostSpelling = iota
	hostWithPort               // or with a trailing dot
	hostWithUpper              // has upper-case letters, but no port
)

// byHostSpelling returns the rules for the requests to the frontend.
func (t *translator) byHostSpelling() proxymodel.Rules {
	rules := t.frontendRules(state{})
	field := func(e string) proxymodel.Cond {
		return proxymodel.Test(proxymodel.KeyHeader, "Host", proxymodel.Value{Match: proxymodel.Regexp, Text: e})
	}
	if t.readsHostCase {
		rules = proxymodel.If(field("[A-Z]"), t.frontendRules(state{host: hostWithUpper}), rules)
	}
	if t.readsHostPort || t.readsHostCase {
		rules = proxymodel.If(field(`:|\.$`), t.frontendRules(state{host: hostWithPort}), rules)
	}
	return rules
}

// matchHost returns the condition on the client's Host field.
func (t *translator) matchHost(m matcher, s state, withoutPort bool) proxymodel.Cond {
	var names []proxymodel.Value
	others := matcher{how: m.how}
	for _, p := range m.patterns {
		v, ok := hostName(m.how, p)
		switch {
		case !ok, s.host == hostWithPort && withoutPort && !p.fold, s.host == hostWithUpper && !p.fold && v.Match == proxymodel.Below:
			others.patterns = append(others.patterns, p)
		case s.host == hostWithPort && !withoutPort, s.host == hostWithUpper && !p.fold:
		default:
			t.readsHostPort, t.readsHostCase = t.readsHostPort || !withoutPort, t.readsHostCase || !p.fold
			names = append(names, v)
		}
	}
	return proxymodel.Test(proxymodel.KeyHost, "", names...).Or(others.text(func(values ...proxymodel.Value) proxymodel.Cond {
		if withoutPort {
			values = embedded(proxymodel.Piece{Start: "^", End: "(?::|$)", Excluded: ":"}, values)
		}
		return proxymodel.Test(proxymodel.KeyHeader, "Host", values...)
	}))
}

// hostName returns a pattern as the host of a route.
func hostName(how string, p pattern) (_ proxymodel.Value, ok bool) {
	v := proxymodel.Value{Text: p.text}
	if p.fold {
		v.Text = strings.ToLower(p.text)
	}
	if rest, below := strings.CutPrefix(v.Text, "."); below && how == "end" {
		return proxymodel.Value{Match: proxymodel.Below, Text: rest}, proxymodel.IsHostName(rest)
	}
	return v, (how == "" || how == "str") && proxymodel.IsHostName(v.Text)
}
