package status

import (
	"cmp"
	"fmt"
	"io"
	"math"
	"strings"

	"github.com/drover-lb/drover/api/verdict"
	"github.com/drover-lb/drover/cli/output"
	"github.com/drover-lb/drover/internal/admin"
	"github.com/drover-lb/drover/internal/phrase"
	"github.com/drover-lb/drover/internal/problem"
)

// More ends a status that is longer than the screen.
const More = "... and more" + seeWide

// seeWide ends a line about something that was omitted.
const seeWide = "; drover status -o wide shows everything"

// limits keep a status on one screen.
type limits struct {
	problems int // in all
	similar  int // problems with the same code and severity
	notices  int
	rows     int // of a table
}

// limitsFor returns the limits for an output. A terminal has less room, since it wraps lines.
func limitsFor(w io.Writer, wide bool) limits {
	switch {
	case wide:
		return limits{math.MaxInt, math.MaxInt, math.MaxInt, math.MaxInt}
	case output.SizeOf(w).Columns > 0:
		return limits{problems: 4, similar: 2, notices: 4, rows: 5}
	}
	return limits{problems: 20, similar: 3, notices: 20, rows: 10}
}

// printProblems prints the problems with their fixes, the most severe first.
func printProblems(w io.Writer, v *admin.Verdict, wide bool) {
	shown, omitted := selectProblems(v.Problems, limitsFor(w, wide))
	if len(shown) > 0 {
		fmt.Fprintln(w)
	}
	advised := make(map[string]bool) // fixes, without the name of their real server
	for _, p := range shown {
		word := "WARNING"
		if p.Severity == admin.Critical {
			word = "CRITICAL"
		}
		fmt.Fprintf(w, "%s: %s\n", word, verdict.Sentence(p))
		fix := verdict.FixOf(p)
		advice := p.Code + " " + strings.ReplaceAll(fix, cmp.Or(p.Server, " "), " ")
		if fix != "" && (wide || !advised[advice]) {
			fmt.Fprintf(w, "  to fix it: %s\n", fix)
		}
		advised[advice] = true
	}
	if omitted > 0 {
		fmt.Fprintf(w, "... and %s%s\n", phrase.Plural(omitted, "more problem"), seeWide)
	}
}

// selectProblems returns the problems to show, in their order. Each kind gets its first one before any gets a second.
func selectProblems(all []problem.Problem, most limits) (shown []*problem.Problem, omitted int) {
	counts, places := make(map[[2]string]int), make([]int, len(all)) // the place of each problem in its kind, from 1
	for i := range all {
		if p := &all[i]; !verdict.InTables(p) {
			kind := [2]string{string(p.Severity), p.Code}
			counts[kind]++
			places[i] = counts[kind]
		}
	}
	firsts := min(len(counts), most.problems)
	repeats := most.problems - firsts
	for i, place := range places {
		similar := most.similar
		if all[i].Severity == admin.Notice {
			similar = most.notices
		}
		switch {
		case place == 0:
		case place == 1 && firsts > 0:
			shown, firsts = append(shown, &all[i]), firsts-1
		case place > 1 && place <= similar && repeats > 0:
			shown, repeats = append(shown, &all[i]), repeats-1
		default:
			omitted++
		}
	}
	return shown, omitted
}

// printOmitted reports how many rows a table lacks.
func printOmitted(w io.Writer, n int, noun string) {
	if n > 0 {
		fmt.Fprintf(w, "... and %s%s\n", phrase.Plural(n, "more "+noun), seeWide)
	}
}
