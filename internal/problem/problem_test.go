package problem

import (
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/drover-lb/drover/internal/testutil/filetest"
	"github.com/drover-lb/drover/internal/testutil/golden"
)

//test:generate -update
func TestManualListsAllCodes(t *testing.T) {
	const page, header = "../../docs/reference/problems.md", "| code | verdict | cause |\n|---|---|---|\n"
	var all []Problem
	for _, k := range Kinds() {
		all = append(all, k.New(Details{}))
	}
	order := []Severity{Critical, CriticalIfActive, Degraded, Notice}
	slices.SortStableFunc(all, func(a, b Problem) int { return slices.Index(order, a.Severity) - slices.Index(order, b.Severity) })
	effects := map[Severity]string{Critical: "critical", CriticalIfActive: "critical on the active director, otherwise degraded",
		Degraded: "degraded", Notice: "no effect"}
	table := header
	for _, p := range all {
		k, effect := p.Kind(), effects[p.Severity]
		if k.Manual == "" || effect == "" || k.Phrase == "" && k.Severity != Notice {
			t.Errorf("%s needs a severity, a phrase and a sentence for the manual", k.Code)
		}
		if k.Grace > 0 {
			effect += fmt.Sprintf(" after %.0f s", k.Grace.Seconds())
		}
		table += fmt.Sprintf("| `%s` | %s | %s |\n", k.Code, effect, k.Manual)
	}
	got := filetest.Read(t, page)
	before, rest, _ := strings.Cut(got, header)
	_, after, _ := strings.Cut(rest, "\n\n")
	if want := before + table + "\n" + after; *golden.Update {
		if err := os.WriteFile(page, []byte(want), 0o644); err != nil {
			t.Fatal(err)
		}
	} else if got != want {
		t.Errorf("the table of codes in %s differs from the catalogue: run make generate", page)
	}
}

func TestOnsetRestartsAfterAGap(t *testing.T) {
	var o Onsets
	for second, step := range []struct {
		node  string
		since int64
	}{{"d2", 0}, {"d2", 0}, {"d3", 2}, {"d2", 3}} {
		list := []Problem{DirectorsDiffer.New(Details{Node: step.node})}
		o.Mark(list, time.Unix(int64(second), 0))
		if got := list[0].Since.Unix(); got != step.since {
			t.Errorf("second %d: since %d, want %d", second, got, step.since)
		}
	}
}

func TestCausesSortFirst(t *testing.T) {
	list := slices.Concat(SyncUnreachable.Each("d"), ServerDown.Each("e"), WrongInterface.Each("c"), ClientsFailing.Each("b"),
		CertificateExpired.Each("a"))
	Sort(list)
	if got := strings.Join(Texts(list), ""); got != "abcde" {
		t.Errorf("the order is %s", got)
	}
}
