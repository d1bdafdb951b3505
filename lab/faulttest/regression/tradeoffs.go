package regression

import (
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"
)

// Pair names two releases by their versions.
type Pair struct{ Previous, Current string }

// TradeOff is a deliberate change for the worse.
type TradeOff struct {
	Line     int
	Pair     Pair
	Cells    *regexp.Regexp // matches whole names
	Sites    string         // "new" or "upgraded"; "" for both
	Measure  Measure
	Worst    float64
	Relative bool   // Worst is added to the previous value
	Item     string // words of an item in the changelog's "Before you upgrade"
	Reason   string
}

const newSites, upgradedSites = "new", "upgraded"

// Change is a measure of a cell with two releases.
type Change struct {
	Pair              Pair
	Cell              string
	Upgraded          bool // the current release has the files of the previous one
	Measure           Measure
	Previous, Current float64
}

// TradeOffs is the content of a file.
type TradeOffs []TradeOff

// ParseTradeOffs reads lines of the form "PREVIOUS CURRENT; [SITES ]CELLS; MEASURE [+]WORST; ITEM; REASON". # begins a comment.
func ParseTradeOffs(name, text string) (TradeOffs, error) {
	var list TradeOffs
	for i, line := range strings.Split(strings.TrimPrefix(text, "\ufeff"), "\n") {
		line = strings.TrimSpace(line)
		if line == "" || line[0] == '#' {
			continue
		}
		t, err := parseTradeOff(line)
		if err != nil {
			return nil, fmt.Errorf("%s:%d: %w", name, i+1, err)
		}
		t.Line = i + 1
		list = append(list, t)
	}
	return list, nil
}

func parseTradeOff(line string) (t TradeOff, err error) {
	fields := strings.SplitN(line, ";", 5)
	for i := range fields {
		fields[i] = strings.TrimSpace(fields[i])
	}
	if len(fields) != 5 || slices.Contains(fields, "") {
		return t, fmt.Errorf("expected PREVIOUS CURRENT; CELLS; MEASURE WORST; ITEM; REASON, but found %q", line)
	}
	versions, limit := strings.Fields(fields[0]), strings.Fields(fields[2])
	if len(versions) != 2 {
		return t, fmt.Errorf("expected two versions, such as 0.8.0 0.9.0, but found %q", fields[0])
	}
	isNamed := func(m Measure) bool { return m == Measure(limit[0]) || m.kind() == Measure(limit[0]) }
	if len(limit) != 2 || !slices.ContainsFunc(Measures, isNamed) {
		return t, fmt.Errorf("expected one of the measures %v and its worst value, but found %q", Measures, fields[2])
	}
	t = TradeOff{Pair: Pair{versions[0], versions[1]}, Measure: Measure(limit[0]), Item: fields[3], Reason: fields[4]}
	t.Worst, err = strconv.ParseFloat(limit[1], 64)
	if err != nil {
		return t, fmt.Errorf("the worst value (%q) must be a number, in seconds for a delay", limit[1])
	}
	t.Relative = strings.HasPrefix(limit[1], "+")
	if sites, cells, ok := strings.Cut(fields[1], " "); ok {
		if sites != newSites && sites != upgradedSites {
			return t, fmt.Errorf("expected %s or %s before the cells, but found %q", newSites, upgradedSites, sites)
		}
		t.Sites, fields[1] = sites, cells
	}
	t.Cells, err = regexp.Compile("^(?:" + fields[1] + ")$")
	if err != nil {
		return t, fmt.Errorf("the cells must be a regular expression: %w", err)
	}
	return t, nil
}

// Accepting returns a trade-off that allows a change, or nil.
func (list TradeOffs) Accepting(c Change) *TradeOff {
	for i, t := range list {
		worst := t.Worst
		if t.Relative {
			worst += c.Previous
		}
		if t.concerns(c) && c.Current <= worst {
			return &list[i]
		}
	}
	return nil
}

func (t TradeOff) concerns(c Change) bool {
	isNamed := t.Measure == c.Measure || t.Measure == c.Measure.kind()
	hasSite := t.Cells.MatchString(c.Cell) && (t.Sites == "" || (t.Sites == upgradedSites) == c.Upgraded)
	return t.Pair == c.Pair && isNamed && hasSite
}

// CheckAnnounced returns an error unless "Before you upgrade" has the item, for one of the releases that such an upgrade installs or skips.
func (t TradeOff) CheckAnnounced(changelog string) error {
	_, since, hasCurrent := strings.Cut(changelog, "\n## "+t.Pair.Current+" ")
	releases, _, hasPrevious := strings.Cut(since, "\n## "+t.Pair.Previous+" ")
	if !hasCurrent || !hasPrevious {
		return fmt.Errorf("line %d: the changelog has no version %s that follows %s", t.Line, t.Pair.Current, t.Pair.Previous)
	}
	for _, rest := range strings.Split(releases, "\n### Before you upgrade\n")[1:] {
		section, _, _ := strings.Cut(rest, "\n#")
		if strings.Contains(strings.Join(strings.Fields(section), " "), t.Item) {
			return nil
		}
	}
	return fmt.Errorf("line %d: \"Before you upgrade\" lacks %q; add an item for the trade-off", t.Line, t.Item)
}
