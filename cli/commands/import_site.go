package commands

import (
	"fmt"

	"github.com/urfave/cli/v2"

	"github.com/drover-lb/drover/cli/importer/haproxy"
	"github.com/drover-lb/drover/cli/importer/nginx"
	"github.com/drover-lb/drover/cli/importer/proxymodel"
	"github.com/drover-lb/drover/internal/cmdline"
	"github.com/drover-lb/drover/internal/phrase"
)

// aboutSites is the part of the help text that the importers of HTTP proxies share.
const aboutSites = "\n\nPrints the configuration of a distributor to standard output, and a report to standard error. A directive that " +
	"is\n" +
	"unknown or cannot be translated closes all that it could apply to: requests get 501, or a port gets no listener.\n" +
	"The report lists these places first, and then what behaves differently."

func importNginxCommand(flags []cli.Flag) *cli.Command {
	return &cli.Command{
		Name: "nginx", Usage: "translate an nginx configuration into a distributor's",
		UsageText: "drover import nginx [--all] [--strict] FILE|DIRECTORY",
		Description: "Reads nginx.conf with all included files, a single site, or a directory of sites. Included files with\n" +
			"absolute paths are also found in a copy of the configuration." + aboutSites,
		Flags: flags,
		Action: func(c *cli.Context) error {
			if c.NArg() != 1 {
				return cmdline.UsageErrorf(c, "FILE or DIRECTORY is missing: nginx reads /etc/nginx/nginx.conf")
			}
			s, err := nginx.Read(c.Args().First())
			return writeSite(c, s, err)
		},
	}
}

func importHAProxyCommand(flags []cli.Flag) *cli.Command {
	return &cli.Command{
		Name: "haproxy", Usage: "translate an HAProxy configuration into a distributor's",
		UsageText: "drover import haproxy [--all] [--strict] FILE|DIRECTORY",
		Description: "Reads frontends, backends and listen sections with their defaults, ACLs, maps and files of values. Run it with the\n" +
			"environment variables that HAProxy has." + aboutSites,
		Flags: flags,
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
func writeSite(c *cli.Context, s *proxymodel.Site, err error) error {
	if err != nil || len(s.Listeners) == 0 {
		if wrong := wrongImporter(c.Args().First(), c.Command.Name); wrong != nil {
			return cli.Exit(wrong, 2)
		}
	}
	if err != nil {
		return cli.Exit(err, 2)
	}
	printSiteReport(c, s)
	if len(s.Listeners) == 0 && len(s.Closures) > 0 {
		return cli.Exit(fmt.Errorf("nothing of %s could be translated: see above", s.Source), 2)
	} else if len(s.Listeners) == 0 {
		return cli.Exit(fmt.Errorf("%s has nothing to import: no server that listens for HTTP or TCP", s.Source), 2)
	}
	text, made, err := s.Document()
	if err != nil {
		return fmt.Errorf("the imported configuration is not valid: %w", err)
	}
	closed := ""
	if len(s.Closures) > 0 {
		closed = "; " + phrase.Plural(len(s.Closures), "place") + " closed"
	}
	fmt.Fprintf(c.App.ErrWriter, "%s, %s, %s; %s%s\n", phrase.Plural(len(made.Listeners), "listener"),
		phrase.Plural(len(made.Pools), "pool"), phrase.Plural(len(made.Routes), "route"), countOutcomes(s.Report()), closed)
	if err := writeImported(c, text, ""); err != nil {
		return err
	}
	return enforceStrict(c, s.Report(), len(s.Closures))
}
