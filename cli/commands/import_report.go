package commands

import (
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/urfave/cli/v2"

	"github.com/drover-lb/drover/cli/importer"
	"github.com/drover-lb/drover/cli/importer/proxymodel"
	"github.com/drover-lb/drover/internal/phrase"
)

// keepWebServer explains how to serve the closed paths that need files or FastCGI.
const keepWebServer = `To serve files and FastCGI, keep nginx behind the distributor for just these paths:
  1. In nginx, replace the listen lines by:  listen 127.0.0.1:8088; set_real_ip_from 127.0.0.1; real_ip_header X-Forwarded-For;
     absolute_redirect off;
  2. Add the pool:  {name: nginx, real_servers: ["127.0.0.1:8088"]}
  3. In the routes of these paths, replace "answer: 501" by "pool: nginx".
`

// printSiteReport prints what is closed, then what behaves differently, and with --all what is translated or harmless.
func printSiteReport(c *cli.Context, s *proxymodel.Site) {
	w, report := c.App.ErrWriter, s.Report()
	printed := map[importer.Note]bool{}
	if len(s.Closures) > 0 {
		fmt.Fprintln(w, "Closed, because directives that might restrict, redirect or overwrite are not translated:")
	}
	for i, closure := range s.Closures {
		fmt.Fprintln(w, " ", closure)
		if i+1 < len(s.Closures) && slices.Equal(closure.Notes(), s.Closures[i+1].Notes()) {
			continue
		}
		for _, n := range closure.Notes() {
			fmt.Fprintln(w, "   ", n)
			printed[n] = true
		}
	}
	if slices.ContainsFunc(s.Closures, proxymodel.Closure.NeedsWebServer) {
		fmt.Fprint(w, keepWebServer)
	}
	printGroup(w, "Behaves differently:", report, func(n importer.Note) bool { return n.Outcome != importer.Translated && !printed[n] })
	printSection(w, "Also different, which --strict accepts:", append(s.Differences(), s.Caveats()...))
	printSection(w, "Not needed:", s.UnneededLines())
	printGroup(w, "Translated or harmless:", report, func(n importer.Note) bool { return n.Outcome == importer.Translated && c.Bool("all") })
	if c.Bool("all") {
		fmt.Fprintln(w, proxymodel.GeneralDifferences)
	}
}

func printSection(w io.Writer, heading string, lines []string) {
	if len(lines) > 0 {
		fmt.Fprintf(w, "%s\n  %s\n", heading, strings.Join(lines, "\n  "))
	}
}

func printGroup(w io.Writer, heading string, report importer.Report, include func(importer.Note) bool) {
	if slices.ContainsFunc(report, include) {
		fmt.Fprintln(w, heading)
	}
	for _, n := range report {
		if include(n) {
			fmt.Fprintln(w, " ", n)
		}
	}
}

func countOutcomes(r importer.Report) string {
	return fmt.Sprintf("directives: %d translated, %d approximated, %d not translated",
		r.Count(importer.Translated), r.Count(importer.Approximated), r.Count(importer.NotTranslated))
}

// enforceStrict returns the error for --strict if the translation is not exact.
func enforceStrict(c *cli.Context, r importer.Report, closures int) error {
	inexact := len(r) - r.Count(importer.Translated)
	if !c.Bool("strict") || inexact+closures == 0 {
		return nil
	}
	return cli.Exit("the translation is not exact: see the "+phrase.Plural(max(inexact, 1), "note")+" above", 1)
}
