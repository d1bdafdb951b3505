package incident

import (
	"cmp"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"time"

	"github.com/drover-lb/drover/api/verdict"
	"github.com/drover-lb/drover/internal/conf/notifyconf"
	"github.com/drover-lb/drover/internal/notify"
	"github.com/drover-lb/drover/internal/phrase"
	"github.com/drover-lb/drover/internal/problem"
)

const (
	// maxListed is the number of problems that a message lists, and maxFixes the number of their fixes.
	maxListed, maxFixes = 4, 2
	// maxSentence limits a problem or a fix in a message, in bytes.
	maxSentence = 400
)

var levels = map[problem.Severity]slog.Level{problem.Degraded: slog.LevelWarn, problem.Critical: slog.LevelError}

// describe writes the message of an open incident: its first problem, the causes, and then the other problems, including those that wait.
func describe(in *incident, members []*entry, explained map[*entry][]*entry) {
	var list []problem.Problem
	all := slices.Clone(members)
	for _, e := range members {
		for _, x := range explained[e] {
			if x.isOutage() || x.Severity != problem.Critical { // otherwise an outage has the same problem
				all = append(all, x)
			}
		}
	}
	all, _ = oncePerServer(all)
	for _, e := range all {
		list = append(list, e.problems()...)
	}
	lead := list[0]
	byCause := func(a, b problem.Problem) int { return causeOrder(&a) - causeOrder(&b) }
	slices.SortStableFunc(list[1:], byCause)
	in.Title, in.Service, in.Server = cmp.Or(in.Title, phrase.Line(lead.Text, maxSentence)), lead.Service, ""
	if len(list) == 1 {
		in.Server = lead.Server
	}
	text := sentences(list)
	slices.SortStableFunc(list, byCause)
	in.Text, in.HasCause = text+". Fix: "+fixes(list), list[0].IsCause()
}

func causeOrder(p *problem.Problem) int {
	if p.IsCause() {
		return 0
	}
	return 1
}

func sentences(list []problem.Problem) string {
	var out []string
	for i := range list[:min(len(list), maxListed)] {
		out = append(out, phrase.Line(verdict.Sentence(&list[i]), maxSentence))
	}
	if more := len(list) - maxListed; more > 0 {
		out = append(out, fmt.Sprintf("and %d more", more))
	}
	return strings.Join(out, "; ")
}

func fixes(list []problem.Problem) string {
	var out []string
	for i := 0; i < len(list) && len(out) < maxFixes; i++ {
		if fix := phrase.Line(fixOf(&list[i]), maxSentence); fix != "" && !slices.Contains(out, fix) {
			out = append(out, fix)
		}
	}
	return cmp.Or(strings.Join(out, "; "), "run drover status, and see docs/reference/problems.md for "+list[0].Code)
}

func fixOf(p *problem.Problem) string {
	if p.Fix == "" && p.OfCertificate() {
		return "renew the certificate"
	}
	return verdict.FixOf(p)
}

// eventOf returns the latest message of an incident. Its Mark is a copy of the incident.
func eventOf(in *incident, now time.Time) notify.Event {
	e := notify.Event{Time: now, Kind: notifyconf.Incident, Key: in.Key, Mark: *in}
	if !in.IsOpen() {
		why := ""
		if in.Outcome != "" {
			why = " (" + in.Outcome + ")"
		}
		e.State, e.Level, e.Peak = notify.Resolved, slog.LevelInfo, levels[in.Severity]
		e.Text = fmt.Sprintf("resolved after %s%s: %s", max(0, in.Ended.Sub(in.Opened)).Round(time.Second), why, in.Title)
		return e
	}
	text := cmp.Or(in.Text, in.Title)
	if in.Repeated {
		text = "repeated after a failover: " + text
	}
	e.State, e.Level, e.Text = notify.Open, levels[in.Severity], string(in.Severity)+": "+text
	e.Service, e.Server, e.Repeated = in.Service, in.Server, in.Repeated
	if in.Amended {
		e.State = notify.Worse
	}
	return e
}
