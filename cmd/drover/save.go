package main

import (
	"context"
	"io"
	"strings"

	"github.com/urfave/cli/v2"

	"github.com/drover-lb/drover/cmd/drover/internal/output"
	"github.com/drover-lb/drover/cmd/internal/api"
	"github.com/drover-lb/drover/cmd/internal/cmdline"
)

func saveCommand() *cli.Command {
	return &cli.Command{
		Name: "save", Usage: "print the current specification",
		UsageText: "drover save [-o FORMAT] [--director ADDRESS]",
		Description: "Prints the text that was applied, with its comments; drover restore reads it. A director whose own file defines VIPs and services prints " +
			"those.\n\nWith -o json, it also prints the version, for drover apply --if-version.",
		Flags:  []cli.Flag{cmdline.DirectorFlag, output.OutputFlag},
		Action: cmdline.Action(0, 0, saveAction),
	}
}

func saveAction(ctx context.Context, c *cli.Context, d *api.Client) error {
	doc, err := d.Document(ctx)
	if err != nil {
		return err
	}
	doc.Version = doc.Condition()
	if done, err := output.PrintAs(c.App.Writer, c.String("output"), doc); done {
		return err
	}
	text := doc.Content
	if text != "" && !strings.HasSuffix(text, "\n") {
		text += "\n"
	}
	_, err = io.WriteString(c.App.Writer, text)
	return err
}
