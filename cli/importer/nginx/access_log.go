package nginx

import (
	"slices"
	"strings"

	"github.com/drover-lb/drover/cli/importer/proxymodel"
)

// accessLog enables the access log. It goes to the journal, as the distributor's user cannot write to the files of nginx.
func (t *translator) accessLog(http *scope) {
	logs := descendants(http.block, "access_log")
	enabled := slices.ContainsFunc(logs, func(d *directive) bool { return d.arg(0) != "off" })
	if enabled {
		t.site.Globals.Distributor.AccessLog.Path, t.site.Globals.Distributor.AccessLog.Format = "-", "combined"
	}
	used := map[string]bool{}
	for _, d := range logs {
		used[d.arg(1)] = true
		conditional := slices.ContainsFunc(d.arguments(), func(arg string) bool { return strings.HasPrefix(arg, "if=") })
		switch {
		case !enabled:
			d.st.Done("")
		case conditional || d.arg(0) == "off":
			d.st.Approximate(proxymodel.LogsEverything)
		}
	}
	for _, format := range http.own("log_format") {
		if used[format.arg(0)] {
			t.noteLogFilters(format)
		}
	}
}

// noteLogFilters reports what the combined format reveals, and a log_format does not.
func (t *translator) noteLogFilters(format *directive) {
	logged := map[string]bool{}
	for _, v := range variable.FindAllString(strings.Join(format.args, ""), -1) {
		logged[variableName(v)] = true
	}
	if !slices.ContainsFunc([]string{"request", "request_uri", "args", "query_string"}, func(name string) bool { return logged[name] }) {
		format.st.Approximate(proxymodel.LogsQueries)
	}
	for _, original := range []string{"remote_addr", "remote_user", "http_referer", "http_user_agent"} {
		for name := range logged {
			if b := t.tables[name]; b != nil && variableName(b.source) == original && !logged[original] {
				format.st.Approximate("the log has $" + original + " itself, as a distributor cannot filter it")
			}
		}
	}
}
