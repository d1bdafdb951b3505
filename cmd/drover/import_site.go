package main

import (
	"fmt"

	"github.com/urfave/cli/v2"

	"github.com/drover-lb/drover/cmd/internal/cmdline"
	"github.com/drover-lb/drover/internal/importer"
	"github.com/drover-lb/drover/internal/importer/haproxy"
	"github.com/drover-lb/drover/internal/importer/nginx"
	importsite "github.com/drover-lb/drover/internal/importer/site"
)

// aboutSites is the part of the help text that the importers of HTTP proxies share.
const aboutSites = "\n\nPrints the configuration of a distributor to standard output. Statements that are approximated or not translated appear in comments next to the\n" +
	"listener, pool or route in question, and on standard error. Requests whose handling could not be translated get a 501 response."

func importNginxCommand(all cli.Flag) *cli.Command {
	return &cli.Command{
		Name: "nginx", Usage: "translate an nginx configuration into a distributor's",
		UsageText: "drover import nginx [--all] FILE|DIRECTORY",
		Description: "Reads nginx.conf with all included files, a single site, or a directory of sites. Included files with absolute paths are also found in a\n" +
			"copy of the configuration." + aboutSites,
		Flags: []cli.Flag{all},
		Action: func(c *cli.Context) error {
			if c.NArg() != 1 {
				return cmdline.UsageErrorf(c, "FILE or DIRECTORY is missing: nginx reads /etc/nginx/nginx.conf")
			}
			s, err := nginx.Read(c.Args().First())
			return writeSite(c, s, err)
		},
	}
}

func importHAProxyCommand(all cli.Flag) *cli.Command {
	return &cli.Command{
		Name: "haproxy", Usage: "translate an HAProxy configuration into a distributor's",
		UsageText: "drover import haproxy [--all] FILE|DIRECTORY",
		Description: "Reads frontends, backends and listen sections with their defaults, ACLs, maps and files of values. Environment variables have the values\n" +
			"of the current environment." + aboutSites,
		Flags: []cli.Flag{all},
		Action: func(c *cli.Context) error {
			if c.NArg() != 1 {
				return cmdline.UsageErrorf(c, "FILE is missing: HAProxy reads /etc/haproxy/haproxy.cfg")
			}
			s, err := haproxy.Read(c.Args().First())
			return writeSite(c, s, err)
		},
	}
}

// writeSite prints the configuration of a distributor and the import report.
func writeSite(c *cli.Context, s *importsite.Site, err error) error {
	if err != nil || len(s.Listeners) == 0 {
		if wrong := wrongImporter(c.Args().First(), c.Command.Name); wrong != nil {
			return cli.Exit(wrong, 2)
		}
	}
	if err != nil {
		return cli.Exit(err, 2)
	}
	if len(s.Listeners) == 0 {
		printNotes(c, s.Report())
		return cli.Exit(fmt.Errorf("%s has nothing to import: no server that listens for HTTP or TCP", s.Source), 2)
	}
	text, made, err := s.Document()
	if err != nil && len(s.Listeners) == 0 {
		printNotes(c, s.Report())
		return cli.Exit(fmt.Errorf("nothing of %s could be translated: see above", s.Source), 2)
	} else if err != nil {
		return fmt.Errorf("the imported configuration is not valid: %w", err)
	}
	report := s.Report()
	printNotes(c, report)
	fmt.Fprintf(c.App.ErrWriter, "%s, %s, %s; directives: %d translated, %d approximated, %d not translated\n",
		cmdline.Plural(len(made.Listeners), "listener"), cmdline.Plural(len(made.Pools), "pool"), cmdline.Plural(len(made.Routes), "route"),
		report.Count(importer.Translated), report.Count(importer.Approximated), report.Count(importer.NotTranslated))
	_, err = c.App.Writer.Write(text)
	return err
}
