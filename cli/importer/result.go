package importer

import (
	"fmt"
	"net/netip"
	"slices"
	"strings"

	"github.com/drover-lb/drover/api/spec"
	"github.com/drover-lb/drover/internal/conf/checks"
	"github.com/drover-lb/drover/internal/phrase"
	"github.com/drover-lb/drover/internal/quoting"
	"github.com/drover-lb/drover/ipvs"
)

// Result is the result of an import.
type Result struct {
	VIPs     []VIP
	Services []Service
	// Omitted contains services of the source that a specification cannot represent.
	Omitted []Omission
	// Director are lines of YAML for each director's own file: settings that are not part of the specification. Those for checks
	// that run programs are added to them.
	Director []string
	Report   Report
	// Timeouts are the kernel's connection timeouts that the source sets.
	Timeouts ipvs.Timeouts
	// VirtualMAC is set if the source keeps VIPs on interfaces that it creates.
	VirtualMAC bool
}

// VIP is a virtual IP with its position in the source.
type VIP struct {
	spec.VIP
	From   Place
	Report *Report // notes for this VIP and the following ones; may be nil
}

// Service is a service with its position in the source.
type Service struct {
	spec.Service
	From    Place
	Title   string   // name in the source
	Report  Report   // approximated and untranslated directives, other than for real servers
	Servers []Report // the same for each real server, in order; may be shorter
}

// Omission is a service that is omitted.
type Omission struct {
	Before int // index of the service that it precedes
	From   Place
	Title  string
	Why    string
}

// Omit records an omitted service at the current position among the services.
func (r *Result) Omit(from Place, title, why string) {
	r.Omitted = append(r.Omitted, Omission{Before: len(r.Services), From: from, Title: title, Why: why})
}

// document writes a specification with comments.
type document struct {
	strings.Builder
	*Result
	source  string
	refused Report
	placed  map[Note]bool // notes that are written next to the affected setting
}

// Document returns the specification as text, with comments that state the origin of each part and what is approximated or not
// translated. Parts that Drover rejects are omitted: the second result is a note for each.
func (r *Result) Document(source string) ([]byte, Report) {
	d := document{Result: r, source: source, placed: make(map[Note]bool)}
	vips, services := d.vips(), d.services()
	settings := r.withScripts(d.Director)
	fmt.Fprintf(&d, "# Imported from %s.\n", phrase.Line(source, 200))
	if len(settings) > 0 {
		d.WriteString("#\n# For each director's own file, /etc/drover/director.yaml:\n#\n")
		for _, line := range settings {
			fmt.Fprintf(&d, "#   %s\n", quoting.Terminal(line))
		}
	}
	d.writeSummary()
	if rest := d.rest(); rest != "" {
		d.WriteString("#\n# Settings that are not part of a specification:\n#\n" + rest)
	}
	if timeouts := spec.FormatTimeouts(r.Timeouts); timeouts != "" {
		d.WriteString("\ntimeouts: " + timeouts + "\n")
	}
	d.WriteString("\n" + vips + "\n" + services)
	return []byte(d.String()), d.refused
}

// writeSummary writes the mapping import for drover init. Like director and cluster, it is YAML that is commented out, so that the
// document remains a specification for every release.
func (d *document) writeSummary() {
	lost := slices.DeleteFunc(slices.Concat(d.Report, d.refused).Compact(), func(n Note) bool { return n.Outcome != NotTranslated })
	d.WriteString("#\n# Data for drover init --from:\n#\n#   import:\n")
	if d.VirtualMAC {
		d.WriteString("#     virtual_mac: true\n")
	}
	d.WriteString("#     " + list("not_translated", len(lost)))
	for _, n := range lost {
		fmt.Fprintf(d, "#       - %s\n", quoting.YAMLDoubleQuoted(phrase.Line(fmt.Sprintf("%s: %s: %s", n.Place, n.What, n.Why), 1000)))
	}
}

// withScripts adds the keys that permit the commands of the checks to the settings of a director.
func (r *Result) withScripts(settings []string) []string {
	var all spec.Spec
	for i := range r.Services {
		all.Services = append(all.Services, r.Services[i].Service)
	}
	commands := all.Commands()
	if commands.Empty() {
		return settings
	}
	if !slices.Contains(settings, "director:") {
		settings = append([]string{"director:"}, settings...)
	}
	keys := "  scripts: true\n  script_users: [" + strings.Join(r.scriptUsers(), ", ") + "] # the users that checks run programs as\n" +
		strings.TrimSuffix(commands.Format(), "\n")
	return slices.Insert(slices.Clone(settings), slices.Index(settings, "director:")+1, strings.Split(keys, "\n")...)
}

// scriptUsers returns the users as which checks run programs.
func (r *Result) scriptUsers() []string {
	var users []string
	for i := range r.Services {
		for _, c := range r.Services[i].Checks {
			if c.Kind == checks.ScriptKind {
				users = append(users, quoting.YAML(c.Script.User))
			}
		}
	}
	slices.Sort(users)
	return slices.Compact(users)
}

// comments writes the notes that are not plain translations, each on a line with that prefix.
func (d *document) comments(prefix string, from Place, report Report) string {
	var b strings.Builder
	for _, n := range report.Compact() {
		if n.Outcome == Translated {
			continue
		}
		d.placed[n] = true
		place := fmt.Sprintf("line %d", n.Line)
		if n.File != from.File {
			place = n.Place.String()
		}
		fmt.Fprintf(&b, "%s%s\n", prefix, phrase.Line(fmt.Sprintf("%s, %s: %s: %s", place, n.Outcome, n.What, n.Why), 1000))
	}
	return b.String()
}

// rest writes the notes that are not written elsewhere.
func (d *document) rest() string {
	var left Report
	for _, n := range d.Report {
		if !d.placed[n] {
			left = append(left, n)
		}
	}
	from := Place{}
	if len(d.Report) > 0 {
		from = d.Report[0].Place
	}
	return d.comments("#   ", from, left)
}

func (d *document) leaveOut(from Place, what, why string) string {
	n := Note{Place: from, Outcome: NotTranslated, What: what, Why: "left out: " + why}
	d.refused = append(d.refused, n)
	return fmt.Sprintf("  # %s\n", phrase.Line(fmt.Sprintf("%s: %s: %s", from, what, n.Why), 1000))
}

func (d *document) vips() string {
	var b strings.Builder
	n := 0
	from := Place{}
	for i := range d.VIPs {
		v := &d.VIPs[i]
		text := "  - " + v.Format() + "\n"
		notes := ""
		if v.Report != nil {
			notes = d.comments("  # ", v.From, *v.Report)
		}
		if why := refusal("vips:\n" + text + "services: []\n"); why != "" {
			b.WriteString(notes + d.leaveOut(v.From, v.Prefix.String(), why))
			continue
		}
		if n == 0 || v.From != from {
			text = fmt.Sprintf("  # %s\n%s%s", phrase.Line(v.From.String(), 200), notes, text)
		}
		from = Place{v.From.File, v.From.Line + 1}
		b.WriteString(text)
		n++
	}
	d.unlisted(&b)
	return list("vips", n) + b.String()
}

func (d *document) services() string {
	seen := make(map[string]Place) // names and keys
	var texts []string
	n := 0
	omitted := d.Omitted
	omissions := func(before int) {
		for ; len(omitted) > 0 && omitted[0].Before <= before; omitted = omitted[1:] {
			o := &omitted[0]
			d.placed[Note{Place: o.From, Outcome: NotTranslated, What: o.Title, Why: o.Why}] = true
			texts = append(texts, fmt.Sprintf("  # %s\n", phrase.Line(fmt.Sprintf("%s: %s: left out: %s", o.From, o.Title, o.Why), 1000)))
		}
	}
	for i := range d.Services {
		omissions(i)
		s := &d.Services[i]
		if other, again := seen[s.Key.String()]; again {
			texts = append(texts, d.leaveOut(s.From, s.Title, fmt.Sprintf("%s has %s already", other, s.Key)))
			continue
		}
		if _, again := seen[s.Name]; again {
			s.Name = s.Key.String()
		}
		removed, why := s.fit()
		if why != "" {
			texts = append(texts, d.leaveOut(s.From, s.Title, why))
			continue
		}
		d.refused = append(d.refused, removed...)
		s.Report = append(s.Report, removed...)
		seen[s.Key.String()], seen[s.Name] = s.From, s.From
		texts = append(texts, d.service(s))
		n++
	}
	omissions(len(d.Services))
	return list("services", n) + strings.Join(texts, "\n")
}

// service writes a service, with the notes of each real server above it.
func (d *document) service(s *Service) string {
	var b strings.Builder
	fmt.Fprintf(&b, "  # %s\n", phrase.Line(fmt.Sprintf("%s: %s", s.From, s.Title), 1000))
	lines := strings.SplitAfter(strings.TrimSuffix(string(s.Format()), "\n"), "\n")
	first := len(lines) - len(s.RealServers) // the real servers are the last lines
	servers := make([]string, len(s.RealServers))
	for i := range min(len(servers), len(s.Servers)) {
		servers[i] = d.comments("      # ", s.From, s.Servers[i])
	}
	b.WriteString(d.comments("  #   ", s.From, s.Report))
	for i, l := range lines {
		if i >= first {
			b.WriteString(servers[i-first])
		}
		b.WriteString(l)
	}
	b.WriteString("\n")
	return b.String()
}

// unlisted lists the addresses of services that are not among the VIPs, because another program manages them.
func (d *document) unlisted(b *strings.Builder) {
	listed := make(map[netip.Addr]bool)
	for i := range d.VIPs {
		listed[d.VIPs[i].Prefix.Addr()] = true
	}
	first := true
	for i := range d.Services {
		a := d.Services[i].Addr
		if !a.IsValid() || listed[a] {
			continue
		}
		if first {
			b.WriteString("  # Not in the source. The active director manages these addresses if you add them to the list:\n")
		}
		first, listed[a] = false, true
		fmt.Fprintf(b, "  # - %s\n", (&spec.VIP{Prefix: netip.PrefixFrom(a, a.BitLen()), Group: spec.DefaultGroup}).Format())
	}
}

func list(key string, n int) string {
	if n == 0 {
		key += ": []"
	} else {
		key += ":"
	}
	return key + "\n"
}
