package cmdline

import (
	"testing"

	"github.com/urfave/cli/v2"
)

// The library adds the subcommand help to a command before it runs it.
func TestUsageLineOfRunningCommand(t *testing.T) {
	help := &cli.Command{Name: "help"}
	for want, c := range map[string]*cli.Command{
		"lab NAME...": {ArgsUsage: "NAME...", Subcommands: []*cli.Command{help}},
		"lab COMMAND": {Subcommands: []*cli.Command{{Name: "run"}, help}},
	} {
		if got := UsageLine(c, "lab"); got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}

func TestUsageErrorIsOneLine(t *testing.T) {
	c := &cli.Context{Command: &cli.Command{HelpName: "drover ban", UsageText: "drover ban PREFIX\ndrover ban -f FILE"}}
	const want = "ban: invalid (usage: drover ban PREFIX, or drover ban -f FILE)"
	if got := UsageErrorf(c, "invalid").Error(); got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}
