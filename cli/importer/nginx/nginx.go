package nginx

import (
	"cmp"
	"path/filepath"
	"slices"
	"strings"

	"github.com/drover-lb/drover/cli/importer/proxymodel"
)

// Read translates the file or directory at path.
func Read(path string) (*proxymodel.Site, error) {
	l, list, err := open(path)
	if err != nil {
		return nil, err
	}
	t := &translator{loader: l, site: &proxymodel.Site{Source: path, Spellings: "^[^?]*;", Decodes: true, Refusals: refusals}}
	t.assigned, t.internal, t.targets = map[string]bool{}, map[*location]bool{}, map[*directive]bool{}
	t.register(list, nil)
	http, stream := contexts(list)
	t.translate(http, false)
	t.accessLog(http)
	t.translate(stream, true)
	t.timeouts(http)
	t.site.Resolve()
	t.site.ShareTunnelTimeout()
	t.noteInternal()
	noteDefaults(t.site)
	t.noteRest(list)
	return t.site, nil
}

// refusals has TRACE and paths that leave the root. A regular expression cannot count segments, so it matches every .. segment.
var refusals = []proxymodel.Refusal{
	{Atom: proxymodel.Atom{Key: proxymodel.KeyHeader, Name: proxymodel.Target,
		Values: []proxymodel.Value{{Match: proxymodel.Regexp, Text: `^[^?]*/\.\.(?:[/?]|$)`}}},
		Status: 400},
	{Atom: proxymodel.Atom{Key: proxymodel.KeyMethod, Values: []proxymodel.Value{{Text: "TRACE"}}}, Status: 405},
}

// translator turns directives into a site.
type translator struct {
	*loader
	site     *proxymodel.Site
	assigned map[string]bool     // variables that some set or auth_request_set directive defines
	internal map[*location]bool  // those that only nginx itself can select
	targets  map[*directive]bool // locations to which a directive sends requests

	// Of the current context, http or stream.
	top       *scope
	tables    map[string]*table
	upstreams map[string]*directive

	// Of the server whose rules are being built.
	socket *socket
	server *server
	budget int // steps that are left
}

// maxSteps limits the conditions and leaves that are evaluated for one server.
const maxSteps = 20_000

// exhausted counts a step, and reports whether the server has had too many.
func (t *translator) exhausted() bool {
	t.budget--
	return t.budget < 0
}

// register gives each directive a statement, in one section per block that produces output.
func (t *translator) register(list []*directive, section *proxymodel.Section) {
	for _, d := range list {
		switch {
		case d.braces && (d.name == "server" || d.name == "location" || d.name == "upstream"):
			d.section = t.site.Section(d.Place, d.summary())
		case section == nil:
			section = t.site.Section(d.Place, "settings for all servers")
			fallthrough
		default:
			d.section = section
		}
		d.st = d.section.Add(d.Place, d.summary())
		if d.name == "set" || d.name == "auth_request_set" {
			t.assigned[variableName(d.arg(0))] = true
		}
		if d.name == "events" || !slices.Contains(dataBlocks, d.name) {
			t.register(d.block, d.section)
		}
	}
}

// dataBlocks are the blocks whose lines are not directives.
var dataBlocks = []string{"types", "map", "geo", "geoip2", "split_clients", "charset_map", "events", "mail"}

// contexts returns the directives of http and of stream. A file may also have only what the main file includes in http or in a server.
func contexts(list []*directive) (http, stream *scope) {
	complete := slices.ContainsFunc(list, func(d *directive) bool { return d.name == "http" || d.name == "stream" || d.name == "events" })
	main := &scope{}
	http, stream = &scope{outer: main}, &scope{outer: main}
	var locations []*directive
	for _, d := range list {
		switch {
		case d.name == "http":
			http.block = append(http.block, d.block...)
		case d.name == "stream":
			stream.block = append(stream.block, d.block...)
		case d.name == "location" || rewriteModule[d.name]:
			locations = append(locations, d)
		case complete && d.name != "server" && d.name != "upstream" && d.name != "map":
			main.block = append(main.block, d)
		default:
			http.block = append(http.block, d)
		}
	}
	if len(locations) > 0 {
		first := locations[0]
		server := &directive{Place: first.Place, name: "server", block: locations, braces: true, section: first.section, st: first.st}
		if slices.ContainsFunc(http.block, func(d *directive) bool { return d.name == "server" }) {
			http.block = append(http.block, locations...) // which nginx rejects, and which closes everything here
		} else {
			http.block = append(http.block, server)
		}
	}
	return http, stream
}

// translate adds the listeners of http or stream.
func (t *translator) translate(top *scope, stream bool) {
	t.top, t.tables, t.upstreams = top, map[string]*table{}, map[string]*directive{}
	var sockets []*socket
	for _, d := range top.block {
		switch {
		case !d.braces:
		case d.name == "map", d.name == "geo", d.name == "split_clients":
			t.tables[variableName(d.arg(len(d.args)-1))] = t.readTable(d)
		case d.name == "upstream":
			t.upstreams[strings.ToLower(d.arg(0))] = d
		case d.name == "server":
			sockets = t.listen(sockets, &server{directive: d, scope: &scope{outer: top, block: d.block}})
		}
	}
	for _, x := range sockets {
		t.socket = x
		l := &proxymodel.Listener{Addresses: []string{x.address}, Port: x.port, Protocol: proxymodel.HTTP, By: x.by}
		for _, s := range x.servers {
			l.From = append(l.From, s.section)
		}
		translate := t.httpListener
		if stream {
			translate = t.streamListener
		}
		if causes := slices.Concat(x.causes, translate(l)); len(causes) > 0 {
			t.site.CloseListener(l, causes...)
		} else {
			l.Ambiguities, l.FirstFields = x.ambiguities, x.firstFields
			t.site.Listeners = append(t.site.Listeners, l)
		}
	}
}

// absolute returns the absolute name of a file. Relative names start from the directory of the main file.
func (t *translator) absolute(p string) string {
	if abs, err := filepath.Abs(filepath.Join(cmp.Or(t.mainDir, t.root), p)); err == nil && !filepath.IsAbs(p) {
		return abs
	}
	return p
}
