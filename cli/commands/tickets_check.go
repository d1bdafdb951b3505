package commands

import (
	"cmp"
	"crypto/tls"
	"encoding/json"
	"fmt"
	"net"
	"os"

	"github.com/urfave/cli/v2"

	"github.com/drover-lb/drover/cli/tlssessions"
	"github.com/drover-lb/drover/internal/cmdline"
)

const (
	maxVisits = 100_000
)

func resumeCommand() *cli.Command {
	return &cli.Command{
		Name: "check", Usage: "test whether TLS sessions can be resumed on every real server",
		UsageText: "drover tickets check [--count N] [--tls VERSION] [--name NAME] [--header HEADER] [--save FILE | --load FILE] HOST:PORT",
		Description: "Opens pairs of connections; the second one resumes the session of the first. If responses have a header that identifies the real server, " +
			"--header shows how many sessions were resumed on a different one. Certificates are not verified.\n\nTo test whether sessions survive a " +
			"change of keys or a restart, store them with --save, and resume them afterwards with --load. Exit status 1: some were not resumed, or with " +
			"--header, not on a different server.",
		Flags: []cli.Flag{
			&cli.IntFlag{Name: "count", Aliases: []string{"n"}, Value: 10, Usage: "try `N` sessions of each version, 1 to 100000"},
			&cli.StringFlag{Name: "tls", Usage: "only this `VERSION`: 1.2 or 1.3 (default: both)"},
			&cli.StringFlag{Name: "name", Usage: "host `NAME` of the requests (default: the host in the address)"},
			&cli.StringFlag{Name: "header", Usage: "response `HEADER` that identifies the real server"},
			&cli.PathFlag{Name: "save", Usage: "store the sessions in `FILE`"},
			&cli.PathFlag{Name: "load", Usage: "resume the sessions in `FILE`"},
		},
		Action: resumeAction,
	}
}

func resumeAction(c *cli.Context) error {
	if c.NArg() != 1 {
		return cmdline.UsageErrorf(c, "expected one address, such as 192.0.2.10:443")
	}
	v := tlssessions.Visitor{Address: c.Args().First(), Name: c.String("name"), Header: c.String("header")}
	host, _, err := net.SplitHostPort(v.Address)
	if err != nil {
		return cmdline.UsageErrorf(c, "%v", err)
	}
	v.Name = cmp.Or(v.Name, host)
	count := c.Int("count")
	if count < 1 || count > maxVisits {
		return cmdline.UsageErrorf(c, "count (%d) must be between 1 and %d", count, maxVisits)
	}
	versions := []uint16{tls.VersionTLS12, tls.VersionTLS13}
	switch c.String("tls") {
	case "":
	case "1.2":
		versions = versions[:1]
	case "1.3":
		versions = versions[1:]
	default:
		return cmdline.UsageErrorf(c, "tls (%q) must be 1.2 or 1.3", c.String("tls"))
	}
	if c.IsSet("save") && c.IsSet("load") {
		return cmdline.UsageErrorf(c, "--save and --load exclude each other")
	}
	if path := c.Path("load"); path != "" {
		return v.ResumeSaved(c, path)
	}
	var saved []tlssessions.Session
	failed := false
	for _, version := range versions {
		var t tlssessions.Tally
		for range count {
			s, err := v.Begin(c.Context, version)
			if err != nil {
				return err
			}
			if c.IsSet("save") {
				saved = append(saved, *s)
				continue
			}
			if err := t.Add(v.Resume(c.Context, s)); err != nil {
				return err
			}
		}
		if !c.IsSet("save") {
			failed = t.Print(c.App.Writer, version, v.Header != "") || failed
		}
	}
	if c.IsSet("save") {
		b, err := json.Marshal(saved)
		if err != nil {
			return err
		}
		if err := os.WriteFile(c.Path("save"), b, 0o600); err != nil {
			return err
		}
		fmt.Fprintf(c.App.Writer, "%d sessions saved\n", len(saved))
	}
	return tlssessions.NotAll(failed)
}
