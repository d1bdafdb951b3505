package keepalived

import (
	"errors"
	"fmt"
	"regexp"
	"strconv"
	"strings"

	"github.com/drover-lb/drover/cli/importer"
)

var (
	repetition = regexp.MustCompile(`^(~SEQx?|~LST)[ \t]*\(([^)]*)\)[ \t]*(.*)`)

	errTooLong = fmt.Errorf("it produces more than %d lines", maxStatements)
)

func isRepetition(line string) bool {
	return strings.HasPrefix(line, "~SEQ") || strings.HasPrefix(line, "~LST")
}

// repeat handles ~SEQ(VAR, START, STEP, END) and ~LST(VAR, VALUE...) before the rest of a line. The variables keep their last values.
func (r *reader) repeat(line string, at importer.Place, depth int) error {
	var names []string
	var values [][]string
	var err error
	m := repetition.FindStringSubmatch(line)
	switch {
	case m == nil:
		err = errors.New("expected arguments in parentheses")
	case m[1] == "~LST":
		names, values, err = list(m[2])
	default:
		markServing(r.hosts.variantsIn(m[2]))
		names, values, err = sequence(r.resolved(m[2], at), m[1] == "~SEQx")
	}
	if errors.Is(err, errTooLong) {
		return &Error{at, fmt.Sprintf("%s(%s): %v", m[1], m[2], err)}
	}
	if err != nil {
		r.note(line, at, importer.NotTranslated, "keepalived ignores the line: "+err.Error())
		return nil
	}
	for _, v := range values {
		for i, name := range names {
			r.params[name] = &parameter{value: v[i]}
		}
		if err := r.line(m[3], at, depth+1); err != nil {
			return err
		}
	}
	return nil
}

// resolved substitutes the parameters in s.
func (r *reader) resolved(s string, at importer.Place) string {
	for i, changed := 0, true; changed && i < maxDepth; i++ {
		s, changed = r.substitute(s, at)
	}
	return s
}

// fields splits at commas, and removes the blanks around them.
func fields(s string) []string {
	out := strings.Split(s, ",")
	for i := range out {
		out[i] = trim(out[i])
	}
	return out
}

// sequence reads VAR, [START,] [STEP,] END.
func sequence(s string, hex bool) (names []string, values [][]string, err error) {
	args := fields(s)
	if len(args) < 2 || len(args) > 4 {
		return nil, nil, errors.New("expected (NAME, START, STEP, END)")
	}
	n := make([]int64, 0, 3)
	for _, f := range args[1:] {
		v, err := strconv.ParseInt(f, 0, 48)
		if err != nil {
			return nil, nil, fmt.Errorf("%q is not a number", f)
		}
		n = append(n, v)
	}
	start, step, end := int64(1), int64(1), n[len(n)-1]
	if end < 0 {
		start = -1
	}
	if len(n) > 1 {
		start = n[0]
	}
	if end < start {
		step = -1
	}
	if len(n) == 3 {
		step = n[1]
	}
	if step == 0 || (start != end && (start < end) != (step > 0)) {
		return nil, nil, errors.New("STEP must lead from START to END")
	}
	steps, base := (end-start)/step, 10
	if steps > maxStatements {
		return nil, nil, errTooLong
	}
	if hex {
		base = 16
	}
	for i := range steps + 1 {
		values = append(values, []string{strconv.FormatInt(start+i*step, base)})
	}
	return args[:1], values, nil
}

// list reads VAR, VALUE... or {VAR, VAR}, {VALUE, VALUE}... Missing values are empty.
func list(s string) (names []string, values [][]string, err error) {
	var groups [][]string
	for s = trim(s); s != ""; s = strings.TrimLeft(s, " \t,") {
		group, rest, _ := strings.Cut(s, ",")
		if s[0] == '{' {
			var closed bool
			group, rest, closed = strings.Cut(s[1:], "}")
			if !closed {
				return nil, nil, errors.New("a { has no }")
			}
		}
		if strings.ContainsAny(strings.Join(fields(group), ""), " \t") {
			return nil, nil, errors.New("a value must not contain blanks")
		}
		groups, s = append(groups, fields(group)), rest
	}
	if len(groups) < 2 {
		return nil, nil, errors.New("expected (NAME, VALUE...)")
	}
	names = groups[0]
	for _, g := range groups[1:] {
		if len(g) > len(names) {
			return nil, nil, fmt.Errorf("%d values for %d names", len(g), len(names))
		}
		values = append(values, append(g, make([]string, len(names)-len(g))...))
	}
	return names, values, nil
}
