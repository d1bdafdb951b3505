package gossip

import (
	"encoding/json"
	"slices"
	"strings"
	"time"

	"github.com/drover-lb/drover/cluster"
	"github.com/drover-lb/drover/internal/problem"
)

const (
	// problemsPrefix starts the keys of records with a JSON list of [problem.Problem]. The topic follows.
	problemsPrefix = "problems/"
	// maxProblems and maxProblemText limit a record to less than [cluster.MaxValue].
	maxProblems, maxProblemText = 16, 800
)

// Reported is a problem with its origin.
type Reported struct {
	Node  string `json:"node"` // the reporter; it replaces the node in Problem
	Topic string `json:"topic"`
	problem.Problem
}

// ClientsTopic has the problems that follow from the handshakes of clients and from echoes.
const ClientsTopic = "clients"

// ProblemsRecord returns the record with the problems of a topic.
func ProblemsRecord(topic string) Record[[]problem.Problem] {
	return Record[[]problem.Problem](problemsPrefix + topic)
}

// Report replaces the problems that a node reports under a topic; none ends them. Each topic must have one caller. Report does not block,
// and sends nothing if the problems are unchanged. It keeps the [maxProblems] most severe ones, and sets Since where it is zero.
func Report(n *cluster.Node, topic string, problems ...problem.Problem) error {
	record := ProblemsRecord(topic)
	if len(problems) == 0 {
		record.Unpublish(n)
		return nil
	}
	var before []problem.Problem
	for _, r := range record.Raw(n) {
		if r.Node == n.Name() {
			before = decodeProblems(&r)
		}
	}
	list := slices.Clone(problems)
	problem.Sort(list)
	list = list[:min(len(list), maxProblems)]
	now := time.Now().UTC().Truncate(time.Second)
	for i := range list {
		p := &list[i]
		p.Text, p.Cause, p.Fix = clip(p.Text), clip(p.Cause), clip(p.Fix)
		if !p.Since.IsZero() {
			continue
		}
		p.Since = now
		if j := slices.IndexFunc(before, func(old problem.Problem) bool { return p.Key() == old.Key() }); j >= 0 {
			p.Since = before[j].Since
		}
	}
	return record.Publish(n, list)
}

func clip(text string) string {
	if len(text) <= maxProblemText {
		return text
	}
	return strings.ToValidUTF8(text[:maxProblemText], "") + "..."
}

// AllProblems returns the problems that the live nodes report, sorted by node and topic.
func AllProblems(n *cluster.Node) (out []Reported) {
	for _, r := range n.RecordsWithPrefix(problemsPrefix) {
		out = append(out, ProblemsIn(&r)...)
	}
	return out
}

// ProblemsIn returns the problems in a record; nil if it is of another kind, or if its node is not alive.
func ProblemsIn(r *cluster.Record) (out []Reported) {
	topic, ok := strings.CutPrefix(r.Key, problemsPrefix)
	if !ok || r.State != cluster.Alive {
		return nil
	}
	for _, p := range decodeProblems(r) {
		out = append(out, Reported{Node: r.Node, Topic: topic, Problem: p})
	}
	return out
}

func decodeProblems(r *cluster.Record) (list []problem.Problem) {
	if json.Unmarshal(r.Value, &list) != nil {
		return nil
	}
	return list
}
