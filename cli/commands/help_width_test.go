package commands

import (
	"strings"
	"testing"
	"unicode/utf8"

	"github.com/urfave/cli/v2"

	"github.com/drover-lb/drover/internal/cmdline"
)

func TestHelpText(t *testing.T) {
	c := &cli.Command{
		HelpName: "drover service edit", Usage: "change options of a service", UsageText: "drover service edit [options] SERVICE",
		Description: "The rest of the specification stays as it is\nwritten, its comments included.\n\nExamples:\n   drover service edit -s wlc web\n   drover service edit -p 10m web",
		Flags: []cli.Flag{
			&cli.StringFlag{Name: "name", Usage: "call the service `NAME`, which must be unique"},
			&cli.StringFlag{Name: "output", Aliases: []string{"o"}, Value: "text", Usage: "print as `FORMAT`"},
			&cli.StringFlag{Name: "a-long-option-name", Usage: "the service at that `ADDRESS:PORT`"},
			&cli.BoolFlag{Name: "force", Usage: "even if it is in use"},
		},
	}
	const want = `NAME:
   drover service edit - change
      options of a service

USAGE:
   drover service edit [options]
      SERVICE

DESCRIPTION:
   The rest of the specification
   stays as it is written, its
   comments included.

EXAMPLES:
   drover service edit -s wlc web
   drover service edit -p 10m web

OPTIONS:
       --name NAME
                call the service
                NAME, which must be
                unique
   -o, --output FORMAT
                print as FORMAT
                (default: text)
       --a-long-option-name ADDRESS:PORT
                the service at that
                ADDRESS:PORT
       --force  even if it is in use
`
	if got := cmdline.Help(c, 36); got != want {
		t.Errorf("got\n%s\nwant\n%s", got, want)
	}
	if got := cmdline.Help(c, 80); !strings.Contains(got, "\n   The rest of the specification stays as it is written, its comments included.\n") ||
		!strings.Contains(got, "\n       --name NAME      call the service NAME, which must be unique\n") {
		t.Errorf("at 80 columns:\n%s", got)
	}
}

// No line of any command's help is longer than the terminal, except for a single word, an option or an example.
func TestHelpFits(t *testing.T) {
	var check func(name string, list []*cli.Command)
	check = func(name string, list []*cli.Command) {
		for _, c := range list {
			c.HelpName = name + " " + c.Name
			for _, width := range []int{40, 80, 120} {
				for line := range strings.SplitSeq(cmdline.Help(c, width), "\n") {
					if text := strings.TrimSpace(line); utf8.RuneCountInString(line) > width && strings.Contains(text, " ") && text[0] != '-' && !strings.HasPrefix(text, "drover ") {
						t.Errorf("%s at %d columns: %s", c.HelpName, width, line)
					}
				}
			}
			check(c.HelpName, c.Subcommands)
		}
	}
	check("drover", commands())
}
