package haproxy

import (
	"cmp"
	"errors"
	"fmt"
	"math"
	"net"
	"net/netip"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/drover-lb/drover/cli/importer/proxymodel"
)

// matcher is the comparison of an ACL.
type matcher struct {
	how      string // the argument of -m; "" for the default of the sample
	patterns []pattern
}

func (m *matcher) add(texts []string, fold bool) {
	for _, text := range texts {
		m.patterns = append(m.patterns, pattern{text, fold})
	}
}

// text returns the condition on a text. test returns it for values that RE2 supports.
func (m matcher) text(test func(values ...proxymodel.Value) proxymodel.Cond) proxymodel.Cond {
	if m.how == "found" {
		return test(proxymodel.Value{Match: proxymodel.Present})
	}
	var values []proxymodel.Value
	others := proxymodel.Never
	for _, p := range m.patterns {
		v, err := m.value(p.text)
		if p.fold {
			v = v.Fold()
		}
		switch {
		case err != nil:
			return proxymodel.Unknown(nil, err)
		case v.Match == proxymodel.Regexp && !proxymodel.ValidRegexp(v.Text):
			others = others.Or(proxymodel.MatchPCRE(v.Text, nil, func(v proxymodel.Value) proxymodel.Cond { return test(v) }))
		default:
			values = append(values, v)
		}
	}
	if values == nil {
		return others
	}
	return test(values...).Or(others)
}

func (m matcher) value(text string) (proxymodel.Value, error) {
	word := func(delimiters string) proxymodel.Value {
		return proxymodel.Value{Match: proxymodel.Regexp, Text: "(?:^|[" + delimiters + "])" + regexp.QuoteMeta(strings.Trim(text, delimiters)) +
			"(?:[" + delimiters + "]|$)"}
	}
	kinds := map[string]proxymodel.Match{"": proxymodel.Exact, "str": proxymodel.Exact, "beg": proxymodel.Begins, "end": proxymodel.Ends,
		"sub": proxymodel.Contains,
		"reg": proxymodel.Regexp}
	switch kind, ok := kinds[m.how]; {
	case ok:
		return proxymodel.Value{Match: kind, Text: text}, nil
	case m.how == "dir":
		return word("/?"), nil
	case m.how == "dom":
		return word("/?.:"), nil
	}
	return proxymodel.Value{}, fmt.Errorf("a route cannot compare a text by %s", m.how)
}

// constant returns the condition on a fixed text.
func (m matcher) constant(text string) proxymodel.Cond {
	if n, err := strconv.ParseInt(text, 10, 64); err == nil && (m.how == "int" || m.how == "bool") {
		return m.number(n)
	}
	return m.text(func(values ...proxymodel.Value) proxymodel.Cond {
		return proxymodel.Constant(slices.ContainsFunc(values, func(v proxymodel.Value) bool { return v.Matches(text) }))
	})
}

// boolean returns the condition on a sample that is true or false.
func (m matcher) boolean(c proxymodel.Cond) proxymodel.Cond {
	switch {
	case m.how == "found":
		return proxymodel.Always
	case m.how == "" || m.how == "bool": // HAProxy ignores the patterns
		return c
	}
	return c.And(m.number(1)).Or(c.Not().And(m.number(0)))
}

// ranges returns the patterns as ranges of integers.
func (m matcher) ranges() (out [][2]int64, ok bool) {
	operator := "eq"
	for _, p := range m.patterns {
		if slices.Contains([]string{"eq", "ge", "gt", "le", "lt"}, p.text) {
			operator = p.text
			continue
		}
		low, high, isRange := strings.Cut(strings.Replace(p.text, "-", ":", 1), ":")
		a, errLow := strconv.ParseInt(cmp.Or(low, "0"), 10, 63)
		b, errHigh := strconv.ParseInt(cmp.Or(high, "999999999999"), 10, 63)
		if errLow != nil || errHigh != nil {
			return nil, false
		}
		if !isRange {
			b = a
		}
		out = append(out, map[string][2]int64{
			"eq": {a, b}, "ge": {a, math.MaxInt64}, "gt": {a + 1, math.MaxInt64}, "le": {0, a}, "lt": {0, a - 1},
		}[operator])
	}
	return out, m.how == "" || m.how == "int"
}

// number returns the condition on a fixed integer.
func (m matcher) number(n int64) proxymodel.Cond {
	ranges, ok := m.ranges()
	switch {
	case m.how == "found":
		return proxymodel.Always
	case m.how == "bool":
		return proxymodel.Constant(n != 0)
	case !ok:
		return proxymodel.Unknown(nil, errors.New("the patterns are not integers"))
	}
	return proxymodel.Constant(slices.ContainsFunc(ranges, func(r [2]int64) bool { return r[0] <= n && n <= r[1] }))
}

// count returns the condition on the number of some items, if it only depends on whether there are any.
func (m matcher) count(present proxymodel.Cond) proxymodel.Cond {
	ranges, _ := m.ranges()
	some := proxymodel.Unknown(nil, errors.New("a route cannot count fields"))
	if slices.ContainsFunc(ranges, func(r [2]int64) bool { return r[0] <= 1 && r[1] == math.MaxInt64 }) {
		some = proxymodel.Always
	} else if ranges != nil && !slices.ContainsFunc(ranges, func(r [2]int64) bool { return r[1] > 0 }) {
		some = proxymodel.Never
	}
	return present.And(some).Or(present.Not().And(m.number(0)))
}

// networks returns the patterns as networks.
func (m matcher) networks() (out []netip.Prefix, err error) {
	if m.how != "" && m.how != "ip" {
		return nil, fmt.Errorf("a route cannot compare an address by %s", m.how)
	}
	for _, p := range m.patterns {
		text := strings.TrimSpace(p.text)
		if address, mask, _ := strings.Cut(text, "/"); strings.Contains(mask, ".") {
			if bits, size := net.IPMask(net.ParseIP(mask).To4()).Size(); size > 0 {
				text = address + "/" + strconv.Itoa(bits)
			}
		}
		network, err := proxymodel.ParseNetwork(text)
		if err != nil {
			return nil, fmt.Errorf("%q is not an address or a network", p.text)
		}
		if a := network.Addr(); a.Is4In6() && network.Bits() >= 96 {
			network = netip.PrefixFrom(a.Unmap(), network.Bits()-96)
		}
		out = append(out, network)
	}
	return out, nil
}
