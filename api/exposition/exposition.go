// Package exposition serves metrics with very many series. It writes Prometheus's text format directly, because a registry would
// allocate, hash and sort each series.
package exposition

import (
	"bufio"
	"slices"
	"strconv"
	"strings"
)

// Family describes a metric. It is a counter if its name ends with _total, and otherwise a gauge.
type Family struct {
	Name, Help string
	Labels     []string
}

// Labels is a list of labels in the text format. Series can share it.
type Labels string

var (
	helpEscapes  = strings.NewReplacer(`\`, `\\`, "\n", `\n`)
	valueEscapes = strings.NewReplacer(`\`, `\\`, "\n", `\n`, `"`, `\"`)
)

// Label returns a single label.
func Label(name, value string) Labels {
	return Labels(name + `="` + valueEscapes.Replace(strings.ToValidUTF8(value, "\uFFFD")) + `"`)
}

// And appends labels. A registry orders them by name, and so should the caller.
func (l Labels) And(more Labels) Labels { return l + "," + more }

type sample struct {
	labels Labels
	value  float64
}

// blockSize is the number of samples that are allocated together. A single growing list would leave several times its size as garbage.
const blockSize = 128

// Set has the samples of one scrape. The zero value is empty.
type Set struct {
	families []*Family
	blocks   [][][]sample // for each of families
}

// Add adds a sample. The caller must not repeat a series.
func (s *Set) Add(f *Family, labels Labels, value float64) {
	i := slices.Index(s.families, f)
	if i < 0 {
		i = len(s.families)
		s.families, s.blocks = append(s.families, f), append(s.blocks, [][]sample{nil})
	}
	last := len(s.blocks[i]) - 1
	s.blocks[i][last] = append(s.blocks[i][last], sample{labels, value})
	if len(s.blocks[i][last]) == blockSize {
		s.blocks[i] = append(s.blocks[i], make([]sample, 0, blockSize))
	}
}

// write leaves errors to the Flush of w.
func (s *Set) write(w *bufio.Writer) {
	for i, f := range s.families {
		kind := "gauge"
		if strings.HasSuffix(f.Name, "_total") {
			kind = "counter"
		}
		_, _ = w.WriteString("# HELP " + f.Name + " " + helpEscapes.Replace(f.Help) + "\n# TYPE " + f.Name + " " + kind + "\n")
		for _, block := range s.blocks[i] {
			for _, x := range block {
				_, _ = w.Write(x.appendLine(w.AvailableBuffer(), f.Name))
			}
		}
	}
}

func (x sample) appendLine(b []byte, name string) []byte {
	b = append(b, name...)
	if x.labels != "" {
		b = append(b, '{')
		b = append(b, x.labels...)
		b = append(b, '}')
	}
	b = strconv.AppendFloat(append(b, ' '), x.value, 'g', -1, 64)
	return append(b, '\n')
}
