package keepalived

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/drover-lb/drover/cli/importer"
)

// process is a process of keepalived. Each reads the whole configuration, and skips the blocks of the others by counting braces. So they
// can disagree about where a damaged block ends.
type process uint8

const (
	mainProcess process = iota // it reads global_defs, and starts the others
	vrrpProcess
	checkerProcess
)

// fate is what the processes have done with a statement.
type fate struct {
	read  bool   // one has used it, or a note on its block covers it
	block *Node  // the block in which it was ignored, or to which a note of the reader belongs; nil for the top level
	why   string // why it was ignored
}

// parser reads the statements as one process of keepalived does.
type parser struct {
	statements []*statement
	dialect    dialect
	process    process
	root       *Node

	next    int
	serving bool               // the block concerns VIPs or servers
	seen    map[string]bool    // keywords at the top level
	names   map[[2]string]bool // keywords and names of the blocks that must be unique
	ended   []ending           // the latest one for each depth
	err     error
}

// ending is a block that has ended.
type ending struct {
	block    *Node
	keywords level
	at       importer.Place
}

// parse returns a node whose block has the directives of the top level. seen has the keywords that the main process finds there; if it is
// nil, they follow from the statements.
func parse(statements []*statement, d dialect, seen map[string]bool) (*Node, error) {
	root := new(Node)
	for _, process := range []process{mainProcess, vrrpProcess, checkerProcess} {
		if process != mainProcess && !starts(process, seen, statements) {
			continue
		}
		p := readAs(process, statements, d, root)
		if p.err != nil {
			return nil, p.err
		}
		if seen == nil {
			seen = p.seen
		}
	}
	slices.SortFunc(root.Block, func(a, b *Node) int { return a.order - b.order })
	return root, nil
}

// readAs adds the blocks that a process reads to root.
func readAs(process process, statements []*statement, d dialect, root *Node) *parser {
	p := &parser{statements: statements, dialect: d, process: process, root: root, seen: map[string]bool{}, names: map[[2]string]bool{}}
	p.block(root, topLevel, 0)
	return p
}

// starts reports whether the main process starts another one, which it does if it has seen a block for it. If the file has no such block
// at all, the process counts as started, so that its other blocks get their own notes.
func starts(p process, seen map[string]bool, statements []*statement) bool {
	needs := []string{"virtual_server"}
	if p == vrrpProcess {
		needs = []string{"vrrp_instance", "static_ipaddress", "static_routes", "static_rules"}
	}
	return slices.ContainsFunc(needs, func(keyword string) bool { return seen[keyword] }) ||
		!slices.ContainsFunc(statements, func(s *statement) bool { return s.outcome == 0 && slices.Contains(needs, s.Words[0]) })
}

// noteUnread adds the notes of the reader to their blocks, and one for each statement that no process has read.
func noteUnread(root *Node, statements []*statement) {
	for _, s := range statements {
		block := cmp.Or(s.fate.block, root)
		switch {
		case s.outcome != 0:
			block.remark(&s.Node, s.outcome, s.why)
		case !s.fate.read:
			block.remark(&s.Node, importer.NotTranslated, cmp.Or(s.fate.why, "keepalived skips it, because an earlier { has no }"))
		}
	}
}

// take returns the next statement of a block; nil at the end.
func (p *parser) take(block *Node) *statement {
	for p.next < len(p.statements) {
		s := p.statements[p.next]
		p.next++
		if s.outcome == 0 {
			return s
		}
		if block != p.root {
			s.fate.block = block
		}
		if p.serving && s.host != "" {
			markServing([]*statement{s})
		}
	}
	return nil
}

// peek returns the first word of the next statement.
func (p *parser) peek() string {
	for _, s := range p.statements[p.next:] {
		if s.outcome == 0 {
			return s.Words[0]
		}
	}
	return ""
}

// use records that a statement has an effect.
func (p *parser) use(s *statement) {
	s.fate.read = true
	if p.serving {
		markServing(s.variants)
	}
}

// ignore records why this process ignores a statement. Another one may still read it.
func (p *parser) ignore(s *statement, block *Node, why string) {
	atTopLevel := cmp.Or(s.fate.block, p.root) == p.root
	if block != p.root || (atTopLevel && len(why) > len(s.fate.why)) { // the more specific reason
		s.fate.block, s.fate.why = block, why
	}
}

// open consumes the { of a block. Without one, the block begins nevertheless.
func (p *parser) open(block *Node) {
	if p.peek() == "{" {
		p.use(p.take(block))
		return
	}
	block.remark(block, importer.NotTranslated, "its { is missing, so keepalived reads the lines up to the next } as its block")
}

// block reads statements until a } ends the block. At depth 0, none does.
func (p *parser) block(block *Node, keywords level, depth int) {
	for s := p.take(block); s != nil; s = p.take(block) {
		word := s.Words[0]
		k, known := keywords[word]
		switch {
		case word == "}" && depth > 0:
			p.use(s)
			p.ended = append(p.ended[:min(len(p.ended), depth-1)], ending{block, keywords, s.At})
			return
		case word == "}":
			p.ignore(s, block, "it ends no block, and keepalived ignores it")
		case word == "{":
			p.ignore(s, block, "no keyword with a block precedes it, so keepalived ignores it"+p.earlyEnd(block))
		case !known:
			p.unknown(s, block, p.whyUnknown(word, block))
		case k.since != 0 && !p.dialect.has(k.since):
			p.unknown(s, block, fmt.Sprintf("keepalived has this keyword from %s, and ignores it before; %s", k.since, p.dialect))
		case !p.directive(s, k, block, depth):
			return
		}
	}
	if depth > 0 {
		block.remark(block, importer.Approximated, unendedText)
	}
}

const unendedText = "its block has no }, and ends with the file"

// unknown ignores a statement and its {, but not the lines after that.
func (p *parser) unknown(s *statement, block *Node, why string) {
	if p.peek() == "{" {
		p.take(block).fate.read = true
		why += p.earlyEnd(block)
	}
	p.ignore(s, block, why)
}

// earlyEnd returns the text that describes the effect of an ignored {.
func (p *parser) earlyEnd(block *Node) string {
	if block == p.root {
		return ""
	}
	return fmt.Sprintf("; the next } therefore ends %s of line %d", block.Words[0], block.At.Line)
}

func (p *parser) whyUnknown(word string, block *Node) string {
	const text = "keepalived has no such keyword here, and ignores it"
	if _, outermost := topLevel[word]; outermost {
		return fmt.Sprintf("%s: it belongs at the top level, but is inside %s of line %d", text, block.Words[0], block.At.Line)
	}
	if strings.HasPrefix(word, "\ufeff") {
		return "keepalived takes the byte-order mark as part of the keyword, and ignores the line: save the file without a mark"
	}
	if strings.ContainsFunc(word, func(r rune) bool { return r < ' ' || r > '~' }) {
		return fmt.Sprintf("%s: %+q is not plain ASCII", text, word)
	}
	for _, e := range p.ended {
		if _, ok := e.keywords[word]; ok && e.block.order >= block.order {
			return fmt.Sprintf("%s: %s of line %d has ended in line %d", text, e.block.Words[0], e.block.At.Line, e.at.Line)
		}
	}
	return text
}

// directive reads a statement with a known keyword, and its block. It returns false if that also ends the block around it.
func (p *parser) directive(s *statement, k keyword, block *Node, depth int) bool {
	if depth == 0 {
		p.seen[s.Words[0]] = true
		if k.process != p.process {
			p.skipBlock(false)
			return true
		}
	}
	outer := p.serving
	p.serving = outer || k.serves
	defer func() { p.serving = outer }()
	p.use(s)
	if why := p.rejection(s, k, block); why != "" {
		return p.reject(s, k, block, depth, why)
	}
	block.Block = append(block.Block, &s.Node)
	if k.since > baseline {
		block.remark(&s.Node, importer.Approximated, fmt.Sprintf("keepalived ignores it before %s; %s", k.since, p.dialect))
	}
	p.body(&s.Node, k, depth)
	return true
}

// body reads the block of a directive, if its keyword has one.
func (p *parser) body(n *Node, k keyword, depth int) {
	switch {
	case k.block != nil:
		p.open(n)
		p.block(n, k.block, depth+1)
	case k.list:
		p.open(n)
		p.entries(n)
	}
}

// entries reads a block that has values instead of keywords.
func (p *parser) entries(list *Node) {
	for s := p.take(list); s != nil; s = p.take(list) {
		switch s.Words[0] {
		case "}":
			p.use(s)
			return
		case "{":
			p.ignore(s, list, "a list has no blocks, so keepalived ignores it"+p.earlyEnd(list))
		default:
			p.use(s)
			list.Block = append(list.Block, &s.Node)
		}
	}
	list.remark(list, importer.Approximated, unendedText)
}

// rejection returns why keepalived does not accept a statement; "" if it does. It replaces a misread value by the one that applies.
func (p *parser) rejection(s *statement, k keyword, block *Node) string {
	if k.once && slices.ContainsFunc(block.Block, func(b *Node) bool { return b.Words[0] == s.Words[0] }) {
		return "keepalived uses the first such line of a block, and ignores this one"
	}
	if k.value != nil {
		written := s.Node
		why, accepted := k.value(&s.Node)
		if why == missingValue && s.template {
			p.err = cmp.Or(p.err, error(&Error{s.At, templateText}))
		}
		if !accepted {
			return why
		}
		if why != "" {
			block.remark(&written, importer.Approximated, why)
		}
	}
	if name := [2]string{s.Words[0], s.arg(0)}; k.unique {
		if p.names[name] {
			return "an earlier block has this name, so keepalived ignores this one"
		}
		p.names[name] = true
	}
	return ""
}

// reject skips a statement with its block. It returns false if that also ends the block around it.
func (p *parser) reject(s *statement, k keyword, block *Node, depth int, why string) bool {
	hasBlock := k.block != nil || k.list
	if hasBlock && p.peek() == "{" {
		if !p.skipBlock(true) {
			why += "; its block has no }, so the rest of the file is lost"
		}
		if k.list && depth > 0 {
			block.remark(&s.Node, importer.NotTranslated, fmt.Sprintf("%s; its } also ends %s", why, block.Words[0]))
			return false
		}
	} else if k.block != nil {
		why += "; without a {, it applies the next lines to the previous such block"
		p.block(cmp.Or(block.find(s.Words[0]), &s.Node), k.block, depth+1)
	}
	block.remark(&s.Node, importer.NotTranslated, why)
	return true
}

// skipBlock skips a block by counting braces, and reports whether it ends. If covered is set, its lines need no notes.
func (p *parser) skipBlock(covered bool) bool {
	if p.peek() != "{" {
		return true
	}
	depth := 0
	for s := p.take(p.root); s != nil; s = p.take(p.root) {
		s.fate.read = s.fate.read || covered
		switch s.Words[0] {
		case "{":
			depth++
		case "}":
			depth--
		}
		if depth == 0 {
			return true
		}
	}
	return false
}
