package commands

import (
	"strings"
	"testing"

	"github.com/urfave/cli/v2"

	"github.com/drover-lb/drover/internal/cmdline"
)

// Each command has a help text, regardless of its arguments.
func TestEveryCommandHasHelp(t *testing.T) {
	var ask func(path []string, list []*cli.Command)
	ask = func(path []string, list []*cli.Command) {
		for _, c := range list {
			if c.Hidden {
				continue
			}
			words := append(path[:len(path):len(path)], c.Name)
			status, out, errs := drover(t.Context(), "", append(words, "--help")...)
			if status != 0 || errs != "" || !strings.Contains(out, strings.Join(words, " ")) {
				t.Errorf("drover %s --help: %d, %q, %.200q", strings.Join(words, " "), status, errs, out)
			}
			_, all, _ := drover(t.Context(), "", append(words, "--help-all")...)
			for _, f := range c.VisibleFlags() {
				if _, text := cmdline.DescribeFlag(f); !strings.Contains(out, "-"+f.Names()[0]) || !strings.Contains(all, text) {
					t.Errorf("%s: --help must name the option %s, and --help-all describe it", words, f.Names()[0])
				}
			}
			if strings.Contains(out, "--token-file FILE") {
				t.Errorf("%s: --help repeats the options for remote connections", words)
			}
			ask(words, c.Subcommands)
		}
	}
	ask(nil, commands())
}

func TestHelpFitsOnOneScreen(t *testing.T) {
	app := &cli.App{Name: "drover", Commands: commands(), Metadata: map[string]any{cmdline.OverviewKey: helpOverview}}
	if text := cmdline.ShortHelp(app, 80); strings.Count(text, "\n") > 23 {
		t.Errorf("more than 23 lines:\n%s", text)
	}
	_, short, _ := drover(t.Context(), "", "--help")
	_, all, _ := drover(t.Context(), "", "--help-all")
	for _, c := range app.VisibleCommands() {
		if !strings.Contains(short, " "+c.Name) || !strings.Contains(all, c.Usage) {
			t.Errorf("--help must name %s, and --help-all describe it", c.Name)
		}
	}
	for _, row := range helpOverview.Everyday {
		if cmdline.Find(app.Commands, row[0]) == nil || !strings.Contains(short, row[1]) {
			t.Errorf("%s is not a command, or is not described", row[0])
		}
	}
}
