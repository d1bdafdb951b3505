package keepalived

import (
	"fmt"
	"slices"
	"strings"

	"github.com/drover-lb/drover/cli/importer"
)

// Node is a directive with the directives of its block.
type Node struct {
	At    importer.Place
	Words []string
	Block []*Node
	text  string // as it is written, for keywords that split it in another way
	order int    // position among all statements

	outcome importer.Outcome
	why     string
	// remarks has the notes on lines of its block that keepalived skips or misreads.
	remarks importer.Report
}

// mark records an outcome. The most severe one stays, with all of its reasons.
func (n *Node) mark(o importer.Outcome, why string) {
	n.outcome, n.why = importer.Heavier(n.outcome, n.why, o, why)
}

func (n *Node) done() { n.mark(importer.Translated, "") }
func (n *Node) approximate(f string, args ...any) {
	n.mark(importer.Approximated, fmt.Sprintf(f, args...))
}
func (n *Node) refuse(f string, args ...any) { n.mark(importer.NotTranslated, fmt.Sprintf(f, args...)) }

// remark records a note on a line in the block of n.
func (n *Node) remark(line *Node, o importer.Outcome, why string) {
	n.remarks = append(n.remarks, importer.Note{Place: line.At, Outcome: o, What: line.String(), Why: why})
}

// skipIf removes the directives from a block for which reason returns a text, and leaves a note for each.
func (n *Node) skipIf(reason func(line *Node) string) {
	n.Block = slices.DeleteFunc(n.Block, func(line *Node) bool {
		why := reason(line)
		if why != "" {
			n.remark(line, importer.NotTranslated, why)
			n.remarks = line.allRemarks(n.remarks) // its damage may concern the lines after it
		}
		return why != ""
	})
}

// arg returns a word after the keyword, "" if there is none.
func (n *Node) arg(i int) string {
	if i+1 < len(n.Words) {
		return n.Words[i+1]
	}
	return ""
}

func (n *Node) String() string {
	s := n.Words[0]
	if len(n.Words) > 1 && !takesSecret(s) {
		s = importer.HideSecrets(importer.HidePasswords(strings.Join(n.Words, " ")))
	}
	if len(s) > 60 {
		s = strings.ToValidUTF8(s[:57], "") + "..."
	}
	return s
}

// takesSecret reports whether the value of a keyword may be secret, even if the keyword is misspelt.
func takesSecret(keyword string) bool {
	keyword = strings.ToLower(keyword)
	return strings.Contains(keyword, "pas") || strings.Contains(keyword, "secret") || strings.HasSuffix(keyword, "key")
}

// notes appends the outcomes of the directive and its block. A directive without an outcome is not translated.
func (n *Node) notes(report importer.Report) importer.Report {
	note := importer.Note{Place: n.At, Outcome: n.outcome, What: n.String(), Why: n.why}
	if n.outcome == 0 {
		note.Outcome, note.Why = importer.NotTranslated, "the specification has no equivalent"
	}
	report = append(report, note)
	covered := note.Why != "" && (note.Outcome == importer.NotTranslated || untouched(n.Block))
	for _, b := range n.Block {
		if covered && b.outcome == 0 {
			report = b.allRemarks(report)
		} else {
			report = b.notes(report)
		}
	}
	return append(report, n.remarks...)
}

// allRemarks appends the remarks of a block and of the blocks in it.
func (n *Node) allRemarks(report importer.Report) importer.Report {
	for _, b := range n.Block {
		report = b.allRemarks(report)
	}
	return append(report, n.remarks...)
}

func untouched(nodes []*Node) bool {
	return !slices.ContainsFunc(nodes, func(n *Node) bool { return n.outcome != 0 })
}
