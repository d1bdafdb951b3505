package commands

import (
	"fmt"
	"strings"

	"github.com/urfave/cli/v2"

	"github.com/drover-lb/drover/cli/keyref"
	"github.com/drover-lb/drover/internal/cmdline"
	"github.com/drover-lb/drover/internal/conf/spelling"
)

func schemaCommand() *cli.Command {
	return &cli.Command{
		Name: "schema", Usage: "print the JSON Schema of a configuration file, or describe a key",
		UsageText: "drover schema KIND\ndrover schema --key NAME [KIND]",
		Description: "KIND is one of: " + strings.Join(keyref.Kinds(), ", ") + ". The specification is the file for drover apply, such as " +
			"site.yaml.\n\n" +
			"A schema lets editors complete and check keys. drover validate also checks rules that involve several keys.",
		Flags: []cli.Flag{
			&cli.StringFlag{Name: "key", Usage: "print the meaning, range and default of the key `NAME`, such as rise or bgp.hold_time"},
		},
		Action: schemaAction,
	}
}

func schemaAction(c *cli.Context) error {
	files, kinds := keyref.Files(), strings.Join(keyref.Kinds(), ", ")
	switch {
	case c.NArg() > 1, c.NArg() == 0 && !c.IsSet("key"):
		return cmdline.UsageErrorf(c, "expected one KIND: %s", kinds)
	case c.NArg() == 1:
		f := keyref.Find(c.Args().First())
		if f == nil {
			return cmdline.UsageErrorf(c, "KIND (%q) must be one of: %s; to describe a key, use --key", c.Args().First(), kinds)
		}
		files = []*keyref.File{f}
	}
	if !c.IsSet("key") {
		_, err := c.App.Writer.Write(files[0].Schema())
		return err
	}
	name := c.String("key")
	text := keyref.Describe(files, name)
	if text == "" {
		if near := spelling.Nearest(name[strings.LastIndex(name, ".")+1:], keyref.Names(files)); near != "" && near != name {
			return cmdline.UsageErrorf(c, "unknown key %q: did you mean %s?", name, near)
		}
		return cmdline.UsageErrorf(c, "unknown key %q: expected a name such as rise, or a path such as bgp.hold_time", name)
	}
	_, err := fmt.Fprint(c.App.Writer, text)
	return err
}
