//go:build kernel && bench

package faulttest

import (
	"flag"
	"fmt"
	"maps"
	"path/filepath"
	"regexp"
	"runtime/debug"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/drover-lb/drover/internal/testutil/filetest"
	"github.com/drover-lb/drover/lab/faulttest/regression"
)

var (
	previousDir = flag.String("previous", "", "the directory of the previous release: its programs, CHANGELOG.md and monitoring.md")
	currentDir  = flag.String("current", "", "the same for the release that must be no worse")
	mayOmit     = flag.Bool("may-omit", false, "pass although the previous release cannot run some cells")
)

const tradeOffsFile = "../../packaging/compat/tradeoffs.txt"

const (
	// sideBySide is the most cells that share one run.
	sideBySide = 50
	// longestRun is far longer than any cell takes.
	longestRun = 15 * time.Minute
)

// side is a release's programs with the files that a release gives.
type side struct {
	name            string
	programs, files string // directories
}

// result has the measures of a cell in one run. Those that the run cannot measure are missing.
type result map[regression.Measure]float64

func (r result) String() string {
	var list []string
	for _, m := range regression.Measures {
		if r[m] >= 0.1 {
			list = append(list, fmt.Sprintf("%s %.3g", m, r[m]))
		}
	}
	return strings.Join(list, ", ")
}

// comparison compares the releases of the flags.
type comparison struct {
	pair      regression.Pair
	tradeOffs regression.TradeOffs

	previous, current side
	upgraded          side // the current programs with the previous files
}

// finding has the samples of one measure in one cell.
type finding struct {
	regression.Samples
	cell *cell
	side side
}

// TestCompare fails for each cell in which the current release is worse than the previous one (CONTRIBUTING.md#the-comparison-of-releases).
//
//test:soak-compare
func TestCompare(t *testing.T) {
	c := newComparison(t)
	selection, err := regexp.Compile(*rows)
	if err != nil {
		t.Fatalf("-rows: %v", err)
	}
	cells := slices.DeleteFunc(sweep(*firstSeed), func(x *cell) bool { return !selection.MatchString(x.String()) })
	if len(cells) == 0 {
		t.Fatalf("-rows %q selects no cell with this seed; names look like port-closes/one-of-3/4s@quick-start", *rows)
	}
	compared := 0
	for i, batch := range batches(cells) {
		if i%*shards == *shard {
			compared += c.compare(t, batch)
		}
	}
	fmt.Printf("compare: summary: shard %d has compared %d of the %d cells of %s with %s, seed %d\n",
		*shard, compared, len(cells), c.pair.Current, c.pair.Previous, *firstSeed)
}

func newComparison(t *testing.T) *comparison {
	if *previousDir == "" || *currentDir == "" {
		t.Fatal("-previous and -current must name the releases: run make soak-compare")
	}
	tradeOffs, err := regression.ParseTradeOffs(tradeOffsFile, filetest.Read(t, tradeOffsFile))
	if err != nil {
		t.Fatal(err)
	}
	return &comparison{
		pair:      regression.Pair{Previous: versionOf(t, *previousDir), Current: versionOf(t, *currentDir)},
		tradeOffs: tradeOffs,
		previous:  side{"previous", *previousDir, *previousDir},
		current:   side{"current", *currentDir, *currentDir},
		upgraded:  side{"upgraded", *currentDir, *previousDir},
	}
}

func versionOf(t *testing.T, release string) string {
	_, rest, _ := strings.Cut(filetest.Read(t, filepath.Join(release, "CHANGELOG.md")), "\n## ")
	version, _, _ := strings.Cut(rest, " ")
	return version
}

// batches returns the cells of each run.
func batches(cells []*cell) (all [][]*cell) {
	for _, s := range comparedSites {
		var sharing []*cell
		for _, x := range cells {
			switch {
			case x.site != s:
			case x.needsWholeSite():
				all = append(all, []*cell{x})
			default:
				sharing = append(sharing, x)
			}
		}
		all = slices.AppendSeq(all, slices.Chunk(sharing, sideBySide))
	}
	return all
}

// compare runs a batch on each side, and repeats its suspected cells until all have a verdict. It returns the number of compared cells.
func (c *comparison) compare(t *testing.T, batch []*cell) int {
	open := c.firstRound(t, batch)
	if open == nil {
		return 0
	}
	for round := 1; ; round++ {
		open = slices.DeleteFunc(open, func(f *finding) bool { return c.settle(t, f) })
		if len(open) == 0 || !c.repeat(t, open, round) {
			return len(batch)
		}
	}
}

// firstRound returns a finding for each measure of each cell, or nil if a side cannot run the batch.
func (c *comparison) firstRound(t *testing.T, batch []*cell) (all []*finding) {
	previous := c.run(t, batch, c.previous, 0)
	if previous == nil {
		if !*mayOmit {
			fmt.Println("compare: failed: cells were omitted; if the previous release lacks what they need, set MAY_OMIT=1")
			t.Fail()
		}
		return nil
	}
	for _, sd := range c.sidesOf(batch) {
		current := c.run(t, batch, sd, 0)
		if current == nil {
			return nil
		}
		for _, x := range batch {
			for _, m := range regression.Measures {
				before, hadIt := previous.results[x][m]
				if now, hasIt := current.results[x][m]; hadIt && hasIt {
					all = append(all, &finding{regression.Samples{Measure: m, Previous: []float64{before}, Current: []float64{now}}, x, sd})
				}
			}
		}
		if maps.Equal(current.files, previous.files) { // an upgraded site would be the same
			break
		}
	}
	return all
}

// sidesOf returns the sides to compare with the previous one. Cells that need a whole site take most of the time, so they only get one.
func (c *comparison) sidesOf(batch []*cell) []side {
	switch x := batch[0]; {
	case *allLengths || !x.needsWholeSite():
		return []side{c.current, c.upgraded}
	case x.upgraded:
		return []side{c.upgraded}
	default:
		return []side{c.current}
	}
}

// repeat adds a round to the findings, and reports whether all its runs have completed.
func (c *comparison) repeat(t *testing.T, open []*finding, round int) bool {
	for _, sd := range []side{c.previous, c.current, c.upgraded} {
		concerned := slices.DeleteFunc(slices.Clone(open), func(f *finding) bool { return sd != c.previous && f.side != sd })
		var cells []*cell
		for _, f := range concerned {
			if !slices.Contains(cells, f.cell) {
				cells = append(cells, f.cell)
			}
		}
		if len(cells) == 0 {
			continue
		}
		r := c.run(t, cells, sd, round)
		if r == nil {
			fmt.Printf("compare: failed: cannot repeat the suspected cell %s\n", cells[0])
			t.Fail()
			return false
		}
		for _, f := range concerned {
			samples := &f.Current
			if sd == c.previous {
				samples = &f.Previous
			}
			*samples = append(*samples, r.results[f.cell][f.Measure])
		}
	}
	return true
}

// settle prints a finding if it needs no further round, and reports whether that is so.
func (c *comparison) settle(t *testing.T, f *finding) bool {
	change := regression.Change{Pair: c.pair, Cell: f.cell.String(), Upgraded: f.side == c.upgraded, Measure: f.Measure,
		Previous: regression.Median(f.Previous), Current: regression.Median(f.Current)}
	text := fmt.Sprintf("%s: %s %.3g -> %.3g (%s, rounds: %d)",
		f.cell, f.Measure, change.Previous, change.Current, f.side.name, len(f.Current))
	switch verdict, tradeOff := f.Verdict(), c.tradeOffs.Accepting(change); {
	case verdict == regression.NoWorse:
		if len(f.Current) > 1 {
			fmt.Printf("not confirmed: %s: %.3g and %.3g\n", text, f.Previous, f.Current)
		}
	case tradeOff != nil:
		fmt.Printf("compare: accepted: %s: %s\n", text, tradeOff.Reason)
	case verdict == regression.Confirmed:
		fmt.Printf("compare: worse: %s\n", text)
		t.Fail()
	default:
		return false
	}
	return true
}

// runResult is what a run has measured.
type runResult struct {
	results map[*cell]result
	files   map[string]string // the content that the release has given them, without comments
}

// run plays cells on a new site. It returns nil if that fails, which fails the test unless it is the previous release's fault.
func (c *comparison) run(t *testing.T, cells []*cell, sd side, round int) (done *runResult) {
	t.Run(fmt.Sprintf("%s+%d/%s/%d", cells[0], len(cells)-1, sd.name, round), func(t *testing.T) {
		watchdog := time.AfterFunc(longestRun, func() {
			debug.SetTraceback("all")
			panic(t.Name() + " hangs")
		})
		t.Cleanup(func() { watchdog.Stop() })
		var tb testing.TB = t
		if sd == c.previous {
			tb = control{t, cells}
		}
		done = newTrialSite(tb, sd, cells).play(*firstSeed + uint64(round))
	})
	return done
}

// control runs the previous release, which may lack a command, or break a guarantee, and can no longer be fixed.
type control struct {
	testing.TB
	cells []*cell
}

func (c control) Errorf(format string, args ...any) { c.Logf(format, args...) }
func (c control) Fatal(args ...any)                 { c.Fatalf("%s", fmt.Sprint(args...)) }

func (c control) Fatalf(format string, args ...any) {
	reason, _, _ := strings.Cut(fmt.Sprintf(format, args...), "\n")
	fmt.Printf("compare: omitted: %s and %d more, because the previous release fails: %s\n", c.cells[0], len(c.cells)-1, reason)
	c.Skipf(format, args...)
}
