package commands

import (
	"fmt"
	"os"
	"strings"

	"github.com/urfave/cli/v2"

	"github.com/drover-lb/drover/api/doctor"
	"github.com/drover-lb/drover/api/spec"
	"github.com/drover-lb/drover/cli/importer"
	"github.com/drover-lb/drover/cli/importer/ipvsadm"
	"github.com/drover-lb/drover/cli/importer/keepalived"
	"github.com/drover-lb/drover/cli/importer/ldirectord"
	"github.com/drover-lb/drover/cli/output"
	"github.com/drover-lb/drover/internal/cmdline"
	"github.com/drover-lb/drover/internal/phrase"
	"github.com/drover-lb/drover/internal/quoting"
	"github.com/drover-lb/drover/internal/textfile"
	"github.com/drover-lb/drover/ipvs"
)

// importCommand translates the configurations of other load balancers into specifications.
func importCommand() *cli.Command {
	flags := []cli.Flag{
		&cli.BoolFlag{Name: "all", Usage: "also report what was translated"},
		&cli.BoolFlag{Name: "strict", Usage: "exit with 1 unless the translation is exact"},
	}
	about := "\n\nPrints the specification to standard output, with a comment that names the origin of each service, and to\n" +
		"standard error a line for each statement that is approximated or not translated. Nothing is changed on any host:\n" +
		"use the specification with drover apply, or in the director's file."
	return &cli.Command{
		Name: "import", Usage: "translate the configuration of another load balancer",
		Subcommands: []*cli.Command{
			{
				Name: "keepalived", Usage: "read a keepalived.conf",
				UsageText: "drover import keepalived [--config-id ID] [--all] [--strict] FILE",
				Description: "Reads virtual servers and their groups, checks, VRRP instances and tracking scripts, with includes, definitions,\n" +
					"conditional lines, sequences and lists." + about,
				Flags: append([]cli.Flag{&cli.StringFlag{
					Name: "config-id", Aliases: []string{"i"},
					Usage: "the `ID` of lines that begin with @ (default: the first part of the host name)",
				}}, flags...),
				Action: importKeepalived,
			},
			{
				Name: "ldirectord", Usage: "read an ldirectord.cf",
				UsageText:   "drover import ldirectord [--all] [--strict] FILE",
				Description: "Reads virtual services with their real servers, fallbacks and checks." + about,
				Flags:       flags,
				Action:      importLdirectord,
			},
			{
				Name: "ipvsadm", Usage: "read the IPVS table, the output of ipvsadm, or a script that calls it",
				UsageText: "drover import ipvsadm [--all] [--strict] [FILE]",
				Description: "Without FILE, it reads the kernel's table, as root. FILE can be the output of ipvsadm -Sn or -Ln, or a script that " +
					"calls ipvsadm. Of a " +
					"script, it translates the commands that run with the argument start, and runs no program. - is standard input." + about,
				Flags:  flags,
				Action: importTable,
			},
			importHAProxyCommand(flags),
			importNginxCommand(flags),
		},
	}
}

func importKeepalived(c *cli.Context) error {
	if c.NArg() != 1 {
		return cmdline.UsageErrorf(c, "FILE is missing: keepalived reads /etc/keepalived/keepalived.conf")
	}
	id := c.String("config-id")
	if id == "" {
		name, err := os.Hostname()
		if err != nil {
			return err
		}
		id, _, _ = strings.Cut(name, ".")
	}
	installed := func() keepalived.Version { return keepalived.InstalledVersion(c.Context) }
	r, err := keepalived.Read(c.Args().First(), keepalived.Options{ID: id, Installed: installed})
	return printImport(c, r, err, "keepalived", c.Args().First())
}

func importLdirectord(c *cli.Context) error {
	if c.NArg() != 1 {
		return cmdline.UsageErrorf(c, "FILE is missing: ldirectord reads /etc/ha.d/ldirectord.cf")
	}
	r, err := ldirectord.Read(c.Args().First())
	return printImport(c, r, err, "ldirectord", c.Args().First())
}

func importTable(c *cli.Context) error {
	path := c.Args().First()
	switch {
	case c.NArg() > 1:
		return cmdline.UsageErrorf(c, "expected one file")
	case path == "":
		ctx, cancel := cmdline.ContextWithTimeout(c, planTimeout)
		defer cancel()
		client, err := ipvs.Dial(ctx, ipvs.Config{})
		if err != nil {
			return err
		}
		defer client.Close()
		table, err := client.Services(ctx)
		if err != nil {
			return err
		}
		return writeImport(c, ipvsadm.Table(table, "table"), "the table of this host's kernel")
	}
	in := c.App.Reader
	if path != "-" {
		f, err := os.Open(path)
		if err != nil {
			return cli.Exit(err, 2)
		}
		defer f.Close()
		in = f
	}
	r, err := ipvsadm.Read(in, path)
	return printImport(c, r, err, "ipvsadm", path)
}

// wrongImporter returns an error that names the right importer for the file at path, or nil if name is right or none is known.
func wrongImporter(path, name string) error {
	f, err := textfile.Open(path)
	if err != nil {
		return nil
	}
	defer f.Close() //nolint:errcheck // read only
	source, err := importer.ReadSource(f, path)
	if err != nil {
		return nil
	}
	if right := importer.Detect(source.Lines); right != "" && right != name {
		return fmt.Errorf("%s is not for %s: use drover import %s %s", path, name, right, quoting.ShellPath(path))
	}
	return nil
}

// missing lists the statements that each importer needs in a file.
var missing = map[string]string{
	"keepalived": "vrrp_instance with a valid address in virtual_ipaddress, and no virtual_server",
	"ldirectord": "virtual=ADDRESS:PORT",
	"ipvsadm":    "ipvsadm -A that adds a service",
}

// printImport prints the result of an import. If it is empty, the file is probably for another importer.
func printImport(c *cli.Context, r *importer.Result, err error, name, path string) error {
	if err == nil && len(r.VIPs)+len(r.Services)+len(r.Omitted) > 0 {
		return writeImport(c, r, path)
	}
	if wrong := wrongImporter(path, name); wrong != nil {
		return cli.Exit(wrong, 2)
	}
	if err != nil {
		return cli.Exit(err, 2)
	}
	for _, n := range r.Report { // such as includes that match no file, and placeholders instead of addresses
		if n.Outcome == importer.NotTranslated {
			fmt.Fprintln(c.App.ErrWriter, n)
		}
	}
	return cli.Exit(fmt.Errorf("%s has nothing to import: no %s", path, missing[name]), 2)
}

func printNotes(c *cli.Context, report importer.Report) {
	for _, n := range report {
		if c.Bool("all") || n.Outcome != importer.Translated {
			fmt.Fprintln(c.App.ErrWriter, n)
		}
	}
}

// writeImport prints the specification and the report.
func writeImport(c *cli.Context, r *importer.Result, source string) error {
	importer.NameServices(r.Services)
	text, refused := r.Document(source)
	report := append(r.Report, refused...)
	printNotes(c, report)
	made, err := spec.ParseSpec(source, text)
	if err != nil {
		return fmt.Errorf("the imported specification is not valid: %w", err)
	}
	fmt.Fprintf(c.App.ErrWriter, "%s, %s; %s\n",
		phrase.Plural(len(made.Spec.VIPs), "virtual IP"), phrase.Plural(len(made.Spec.Services), "service"), countOutcomes(report))
	if len(made.Spec.VIPs)+len(made.Spec.Services) == 0 {
		return cli.Exit(fmt.Errorf("nothing of %s could be translated: see above", source), 2)
	}
	if doctor.SuitsShortcut(&made.Spec) {
		fmt.Fprintln(c.App.ErrWriter, "hint: "+doctor.ShortcutHint)
	}
	if err := writeImported(c, text, strings.Join(r.Director, "\n")); err != nil {
		return err
	}
	return enforceStrict(c, report, 0)
}

// writeImported prints an imported configuration. settings is the YAML in its comments. Other comments quote the source, so the result is
// also protected if the source is.
func writeImported(c *cli.Context, text []byte, settings string) error {
	err := output.ProtectSecretsOf(c.App.Writer, string(text), settings)
	if source, _ := os.Stat(c.Args().First()); source != nil && !output.ReadableByAll(source) {
		err = output.Protect(c.App.Writer)
	}
	if err != nil {
		return err
	}
	return output.WriteDocument(c.App.Writer, text)
}
