package output

import (
	"bytes"
	"errors"
	"io"
	"time"

	"github.com/urfave/cli/v2"

	"github.com/drover-lb/drover/internal/quoting"
)

// clearScreen moves the cursor to the top left, and clears the screen below it.
const clearScreen = "\x1b[H\x1b[J"

// Watch repeats show until the command is interrupted. On a terminal each screen replaces the previous one. An error is displayed and does not end the
// loop, as its cause may be temporary.
func Watch(c *cli.Context, every time.Duration, show cli.ActionFunc) error {
	tick := time.NewTicker(every)
	defer tick.Stop()
	out := c.App.Writer
	defer func() { c.App.Writer = out }()
	terminal := PaintFor(c)
	for first := true; ; first = false {
		var screen bytes.Buffer
		switch {
		case terminal.On:
			screen.WriteString(clearScreen)
		case !first:
			screen.WriteByte('\n')
		}
		filtered := quoting.TerminalWriter{To: &screen, Keep: terminal.colours()}
		c.App.Writer = &painted{filtered, terminal, SizeOf(out)}
		err := show(c)
		var ec cli.ExitCoder
		if errors.As(err, &ec) && ec.ExitCode() == 2 { // an invalid command line
			return err
		}
		if err != nil {
			screen.WriteString("drover: " + quoting.Terminal(err.Error()) + "\n")
		}
		if _, err := quoting.Unfiltered(out).Write(screen.Bytes()); err != nil {
			return err
		}
		select {
		case <-tick.C:
		case <-c.Context.Done():
			return nil
		}
	}
}

// painted is a buffer for output to a terminal.
type painted struct {
	io.Writer
	Paint
	size Size
}
