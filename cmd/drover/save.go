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
		UsageText: "drover save [--source NAME] [-o FORMAT] [--director ADDRESS]",
		Description: "Prints the text that was applied, with its comments; drover restore reads it. A director whose own file defines VIPs and services prints " +
			"those.\n\nWith -o json, it also prints the version, for drover apply --if-version.",
		Flags:  []cli.Flag{cmdline.DirectorFlag, sourceFlag, output.OutputFlag},
		Action: cmdline.Action(0, 0, saveAction),
	}
}

func saveAction(ctx context.Context, c *cli.Context, d *api.Client) error {
	doc, text, err := savedText(ctx, c, d)
	if err != nil {
		return err
	}
	if done, err := output.PrintAs(c.App.Writer, c.String("output"), doc); done {
		return err
	}
	if text != "" && !strings.HasSuffix(text, "\n") {
		text += "\n"
	}
	_, err = io.WriteString(c.App.Writer, text)
	return err
}
