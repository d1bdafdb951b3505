// Package top draws the live rates of drover top.
package top

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"strings"
	"time"

	"github.com/drover-lb/drover/api"
	"github.com/drover-lb/drover/cli/output"
	"github.com/drover-lb/drover/cli/services"
)

// sample is the state that a director or a distributor reported at one time. cluster is nil for a standalone one.
type sample struct {
	services    *api.Services
	cluster     *api.Cluster
	distributor *api.Distributor
}

// rates are per second.
type rates struct{ conns, packets, bytes, outPackets, outBytes, requests float64 }

// tableRow is a service or a real server.
type tableRow struct {
	name, address, state, remark string
	counts                       api.Counts
	rates                        rates
	server                       bool
	routed                       bool // belongs to a distributor
}

// rowGroup is a service with its real servers, or a similar group.
type rowGroup struct {
	service tableRow
	servers []tableRow
}

// sortKey is the column by which rows are sorted.
type sortKey byte

const (
	byName    sortKey = 'n' // in the order of the specification
	byConns   sortKey = 'c'
	byPackets sortKey = 'p'
	byBytes   sortKey = 'b'
	byActive  sortKey = 'a'
	byAsked   sortKey = 'r'
)

// compareSamples returns the rates between two samples. If before is nil, they are unknown. Services are sorted by order, each followed by its servers
// in the same order if servers is set.
func compareSamples(before, after *sample, order sortKey, servers bool) []tableRow {
	old := make(map[string]api.Traffic)
	seconds := 0.0
	if before != nil {
		seconds = after.services.When.Sub(before.services.When).Seconds()
		for i := range before.services.Services {
			s := &before.services.Services[i]
			old[s.Service] = s.Traffic
			for _, d := range s.Servers {
				old[s.Service+" "+d.Server] = d.Traffic
			}
		}
	}
	rate := func(key string, now api.Traffic) rates {
		was, known := old[key]
		// Counters that were reset, or that lack a director's share, yield no rate.
		if !known || seconds <= 0 || now.Connections < was.Connections || now.InPackets < was.InPackets || now.InBytes < was.InBytes {
			return rates{}
		}
		per := func(now, was uint64) float64 { return float64(max(now, was)-was) / seconds }
		if after.distributor != nil {
			return rates{requests: per(now.Connections, was.Connections), bytes: per(now.InBytes, was.InBytes),
				outBytes: per(now.OutBytes, was.OutBytes)}
		}
		return rates{per(now.Connections, was.Connections), per(now.InPackets, was.InPackets), per(now.InBytes, was.InBytes),
			per(now.OutPackets, was.OutPackets), per(now.OutBytes, was.OutBytes), 0}
	}
	groups := make([]rowGroup, len(after.services.Services))
	for i := range after.services.Services {
		s := &after.services.Services[i]
		g := &groups[i]
		g.service = tableRow{name: s.Name, address: s.Service, state: s.State, remark: services.ServedBy(s), counts: s.Counts, rates: rate(s.Service, s.Traffic)}
		g.service.routed = after.distributor != nil
		if len(s.Reasons) > 0 {
			g.service.remark = s.Reasons[0].Text
		}
		for j := range s.Servers {
			d := &s.Servers[j]
			r := tableRow{name: d.Name, address: strings.TrimSuffix(d.Server, ":0"), state: d.State, counts: d.Counts,
				rates: rate(s.Service+" "+d.Server, d.Traffic), server: true}
			r.routed = g.service.routed
			if len(d.Reasons) > 0 {
				r.remark = d.Reasons[0].Text
			}
			g.servers = append(g.servers, r)
		}
	}
	groups = slices.Concat(distributorGroups(before, after), groups, requestGroups(after))
	for i := range groups {
		slices.SortStableFunc(groups[i].servers, order.compare)
	}
	slices.SortStableFunc(groups, func(a, b rowGroup) int { return order.compare(a.service, b.service) })
	var out []tableRow
	for _, g := range groups {
		out = append(out, g.service)
		if servers {
			out = append(out, g.servers...)
		}
	}
	return out
}

// rows returns the rows that the user selected: matching services with all of their real servers, and other services with the matching ones.
func (s *Screen) rows(before, after *sample) []tableRow {
	all := compareSamples(before, after, s.order, s.servers)
	if len(s.only) == 0 {
		return all
	}
	matches := func(r *tableRow) bool {
		return slices.ContainsFunc(s.only, func(w string) bool { return strings.Contains(r.name, w) || strings.Contains(r.address, w) })
	}
	var out []tableRow
	for i := 0; i < len(all); {
		end := i + 1
		for end < len(all) && all[end].server {
			end++
		}
		whole, servers := matches(&all[i]), slices.DeleteFunc(slices.Clone(all[i+1:end]), func(r tableRow) bool { return !matches(&r) })
		switch {
		case whole:
			out = append(out, all[i:end]...)
		case len(servers) > 0:
			out = append(append(out, all[i]), servers...)
		}
		i = end
	}
	return out
}

// compare sorts rates in descending order.
func (o sortKey) compare(a, b tableRow) int {
	switch o {
	case byConns:
		return cmp.Compare(b.rates.conns, a.rates.conns)
	case byPackets:
		return cmp.Compare(b.rates.packets, a.rates.packets)
	case byBytes:
		return cmp.Compare(b.rates.bytes, a.rates.bytes)
	case byActive:
		return cmp.Compare(b.counts.Active, a.counts.Active)
	case byAsked:
		return cmp.Compare(b.rates.requests, a.rates.requests)
	}
	return 0
}

// Screen is the display with its settings.
type Screen struct {
	history       []*sample // oldest first
	trouble       string    // why the newest sample is out of date
	order         sortKey
	servers       bool
	only          []string // parts of the names to show; all if empty
	scroll        int      // rows above the first visible one
	width, height int
	Paint         output.Paint
}

// NewScreen returns a screen that is sorted by a column and shows services and real servers whose names or addresses contain one of only. It returns nil
// if the column does not exist.
func NewScreen(column string, only []string) *Screen {
	order := map[string]sortKey{"name": byName, "connections": byConns, "packets": byPackets, "bytes": byBytes, "requests": byAsked, "active": byActive}[column]
	if order == 0 {
		return nil
	}
	return &Screen{order: order, servers: true, only: only}
}

// allColumns lists the columns. On a narrow terminal, those with the largest rank are dropped first.
var allColumns = []struct {
	head  string
	order sortKey
	rank  int
	right bool
	cell  func(*tableRow) string
}{
	{"NAME", byName, 0, false, func(r *tableRow) string {
		if r.server {
			return "  " + r.name
		}
		return r.name
	}},
	{"ADDRESS", 0, 6, false, func(r *tableRow) string { return r.address }},
	{"STATE", 0, 2, false, func(r *tableRow) string { return r.state }},
	{"REQ/S", byAsked, 0, true, func(r *tableRow) string {
		if r.rates.requests < 0 {
			return ""
		}
		return decimal(r.rates.requests)
	}},
	{"CONN/S", byConns, 0, true, func(r *tableRow) string { return decimal(r.rates.conns) }},
	{"PKT/S", byPackets, 1, true, func(r *tableRow) string { return decimal(r.rates.packets) }},
	{"BYTE/S", byBytes, 1, true, func(r *tableRow) string { return decimal(r.rates.bytes) }},
	{"OUTPKT/S", 0, 8, true, func(r *tableRow) string { return decimal(r.rates.outPackets) }},
	{"OUTBYTE/S", 0, 8, true, func(r *tableRow) string { return decimal(r.rates.outBytes) }},
	{"ACTIVE", byActive, 3, true, func(r *tableRow) string { return output.Short(r.counts.Active) }},
	{"INACTIVE", 0, 5, true, func(r *tableRow) string { return output.Short(r.counts.Inactive) }},
	{"REMARK", 0, 7, false, func(r *tableRow) string { return r.remark }},
}

// ofPackets lists the columns that do not apply to distributors.
var ofPackets = []string{"PKT/S", "OUTPKT/S", "INACTIVE"}

// decimal formats a rate, with one decimal place if it is small.
func decimal(f float64) string {
	if f > 0 && f < 10 {
		return fmt.Sprintf("%.1f", f)
	}
	return output.Short(uint64(f + 0.5))
}

// minRemark is the minimum width of the last column.
const minRemark = 12

// lines renders the screen: height lines of width columns at most.
func (s *Screen) lines() []string {
	head := s.head()
	var rows []tableRow
	before, after := s.before(), s.after()
	if after != nil {
		rows = s.rows(before, after)
	}
	room := max(s.height-len(head)-2, 0) // without the column headings and the key help
	s.scroll = max(min(s.scroll, len(rows)-room), 0)
	cells := make([][]string, 1, len(rows)+1)
	widths := make([]int, len(allColumns))
	for i, c := range allColumns {
		name := c.head
		if c.order == s.order && c.order != 0 {
			name = "*" + name
		}
		cells[0] = append(cells[0], name)
		widths[i] = output.Width(name)
	}
	for i := range rows {
		var line []string
		for k, c := range allColumns {
			cell := c.cell(&rows[i])
			if cell == "0" && rows[i].routed != (c.order == byAsked) {
				cell = "" // no such counter
			}
			if cell == "0" && before == nil && strings.HasSuffix(c.head, "/S") && (c.order != byAsked || after.distributor != nil) {
				cell = "-" // not known yet
			}
			line = append(line, cell)
			widths[k] = max(widths[k], output.Width(line[k]))
		}
		cells = append(cells, line)
	}
	routed := slices.ContainsFunc(rows, func(r tableRow) bool { return r.routed })
	packets := after == nil || after.distributor == nil
	for k, c := range allColumns {
		if c.order == byAsked && !routed || !packets && slices.Contains(ofPackets, c.head) {
			widths[k] = 0
		}
	}
	show := s.columns(widths)
	out := head
	for i, line := range cells {
		if i > 0 && (i <= s.scroll || i > s.scroll+room) {
			continue
		}
		text := ""
		for n, k := range show {
			cell := line[k]
			if n > 0 {
				text += "  "
			}
			if n == len(show)-1 && !allColumns[k].right {
				cell = cut(cell, s.width-output.Width(text))
			}
			if pad := widths[k] - output.Width(cell); pad > 0 && allColumns[k].right {
				text += strings.Repeat(" ", pad)
			} else if pad > 0 && n < len(show)-1 {
				cell += strings.Repeat(" ", pad)
			}
			if allColumns[k].head == "STATE" && i > 0 {
				cell = strings.Replace(cell, line[k], s.Paint.State(line[k]), 1)
			}
			text += cell
		}
		if i == 0 {
			text = s.Paint.With("7", text+strings.Repeat(" ", max(s.width-output.Width(text), 0)))
		} else if !rows[i-1].server {
			text = s.Paint.With("1", text)
		}
		out = append(out, cutPainted(text, s.width))
	}
	for len(out) < s.height-1 {
		out = append(out, "")
	}
	position := ""
	if len(rows) > room {
		position = fmt.Sprintf("%d-%d of %d  ", s.scroll+1, min(s.scroll+room, len(rows)), len(rows))
	}
	out = append(out, cut(position+keyHelp(routed, s.width-len(position)), s.width))
	return out[:min(len(out), max(s.height, 0))]
}

// keyHelp returns the longest description of the keys that fits a width. routed adds the key for requests.
func keyHelp(routed bool, width int) (text string) {
	for _, form := range [][2]string{
		{"q quit  sort: n name  c connections  p packets  b bytes  %sa active  s servers  arrows scroll", "r requests  "},
		{"q quit  s servers  sort: n name  c conns  p packets  b bytes  %sa active", "r reqs  "},
		{"q quit  s servers  sort: ncpb%sa", "r"},
	} {
		if !routed {
			form[1] = ""
		}
		text = fmt.Sprintf(form[0], form[1])
		if len(text) <= width {
			break
		}
	}
	return text
}

// columns selects the columns that fit.
func (s *Screen) columns(widths []int) []int {
	for most := 8; ; most-- {
		var show []int
		total := 0
		for k, c := range allColumns {
			if c.rank <= most && widths[k] > 0 {
				show = append(show, k)
				w := widths[k]
				if c.head == "REMARK" {
					w = min(w, minRemark)
				}
				total += w + 2
			}
		}
		if total-2 <= s.width || most == 0 {
			return show
		}
	}
}

// head describes the active directors and their leases.
func (s *Screen) head() []string {
	warning := -1 // index of its line
	var out []string
	after := s.after()
	if after == nil {
		out = append(out, "drover top: waiting for the director")
	} else {
		v := after.services
		first := "drover top  " + v.When.Local().Format(time.TimeOnly)
		if d := after.distributor; d != nil {
			first += "  " + headOf(d)
		}
		if v.Node != "" {
			first += "  seen from " + v.Node
		}
		if v.Version != "" {
			first += "  spec " + v.Version
		}
		if len(v.Counted) > 0 {
			first += "  counters of " + strings.Join(v.Counted, ", ")
		}
		for _, n := range output.SortedKeys(v.Missing) {
			first += "  without " + n
		}
		out = append(out, first)
		if c := after.cluster; c != nil {
			var groups []string
			for _, g := range c.Groups {
				text := fmt.Sprintf("group %s: %s active", g.Name, cmp.Or(g.Active, "no director"))
				if g.Margin > 0 {
					text += fmt.Sprintf(", %s of its lease left", output.Seconds(g.Margin))
				}
				if g.Active != c.Node {
					text += fmt.Sprintf(", %s is %s", c.Node, g.Role)
				}
				groups = append(groups, text)
			}
			out = append(out, strings.Join(groups, "; "))
			if n := len(c.Warnings); n > 0 {
				warning = len(out)
				out = append(out, fmt.Sprintf("WARNING: %s", c.Warnings[0]))
			}
		}
	}
	if s.trouble != "" {
		out = append(out, s.trouble)
	}
	for i := range out {
		out[i] = cut(out[i], s.width)
		if s.trouble != "" && i == len(out)-1 || i == warning {
			out[i] = s.Paint.With("31", out[i])
		}
	}
	return out
}

// cut shortens text, which has no colours, to a number of columns.
func cut(text string, most int) string {
	if output.Width(text) <= most {
		return text
	}
	if most < 1 {
		return ""
	}
	return string([]rune(text)[:most-1]) + "…"
}

// cutPainted shortens text that may have colours.
func cutPainted(text string, most int) string {
	if output.Width(text) <= most {
		return text
	}
	var b strings.Builder
	n := 0
	for i := 0; i < len(text); {
		if strings.HasPrefix(text[i:], "\x1b[") {
			end := i + strings.IndexByte(text[i:], 'm') + 1
			b.WriteString(text[i:end])
			i = end
			continue
		}
		r := []rune(text[i:])[0]
		if n < most {
			b.WriteRune(r)
		}
		n++
		i += len(string(r))
	}
	return b.String()
}

// key handles a key press; quit is true for the keys that end the program.
func (s *Screen) key(k string) (quit bool) {
	page := max(s.height-4, 1)
	switch k {
	case "q", "Q", "\x03", "\x1b": // ^C, escape
		return true
	case "n", "c", "p", "b", "a", "r":
		s.order, s.scroll = sortKey(k[0]), 0
	case "s":
		s.servers, s.scroll = !s.servers, 0
	case "\x1b[A", "k":
		s.scroll--
	case "\x1b[B", "j":
		s.scroll++
	case "\x1b[5~":
		s.scroll -= page
	case "\x1b[6~", " ":
		s.scroll += page
	case "\x1b[H", "g":
		s.scroll = 0
	case "\x1b[F", "G":
		s.scroll = 1 << 30
	}
	s.scroll = max(s.scroll, 0)
	return false
}

// The kernel updates the counters of IPVS every two seconds (net/netfilter/ipvs/ip_vs_est.c), so rates are exact only over a multiple of that.
const (
	counterUpdate = 2 * time.Second
	maxHistory    = 6 * counterUpdate
)

// take adds a new sample.
func (s *Screen) take(x *sample) {
	s.trouble = ""
	s.history = append(s.history, x)
	for len(s.history) > 2 && x.services.When.Sub(s.history[1].services.When) > maxHistory {
		s.history = s.history[1:]
	}
}

// after returns the newest sample, nil if there is none.
func (s *Screen) after() *sample {
	if len(s.history) == 0 {
		return nil
	}
	return s.history[len(s.history)-1]
}

// before returns the sample from which rates are computed; nil if they are not known yet. The counters of a distributor are always current.
func (s *Screen) before() (best *sample) {
	if len(s.history) < 2 {
		return nil
	}
	after := s.after()
	if after.distributor != nil {
		return s.history[len(s.history)-2]
	}
	least := math.Inf(1)
	for _, x := range s.history[:len(s.history)-1] {
		age := after.services.When.Sub(x.services.When)
		if age < counterUpdate*3/4 {
			continue
		}
		off := (age - age.Round(counterUpdate)).Abs().Seconds()
		// The mean relative error, as the interval between two somewhat late samples may contain one update more or less, plus a preference for recent samples.
		if e := (off+0.2)*(counterUpdate.Seconds()-off)/age.Seconds() + age.Seconds()/50; e < least {
			least, best = e, x
		}
	}
	return best
}
