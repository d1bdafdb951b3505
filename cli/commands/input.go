package commands

import (
	"context"
	"os"
	"os/signal"
	"syscall"
	"time"

	"github.com/urfave/cli/v2"

	"github.com/drover-lb/drover/internal/textfile"
)

// readInput reads a file, or the standard input if path is "-", and returns its name for messages. A signal ends the wait for a pipe.
func readInput(c *cli.Context, path string, limit int) (name string, content []byte, err error) {
	name, read := path, func() ([]byte, error) { return textfile.ReadArgument(path, limit) }
	if path == "-" {
		name, read = "standard input", func() ([]byte, error) { return textfile.ReadAll(c.App.Reader, "standard input", limit) }
	}
	type result struct {
		content []byte
		err     error
	}
	done := make(chan result, 1)
	go func() {
		content, err := read()
		done <- result{content, err}
	}()
	select {
	case r := <-done:
		return name, r.content, r.err
	case <-c.Context.Done():
		return name, nil, context.Cause(c.Context)
	}
}

// interruptible returns a context that the first SIGINT or SIGTERM cancels. A later one ends the process, unless it follows within a
// second: timeout(1) signals both the process and its group.
func interruptible() context.Context {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	context.AfterFunc(ctx, func() { time.AfterFunc(time.Second, stop) })
	return ctx
}

// endsOnSignal lets the first signal end the process. It is for commands that only compute, and have nothing to clean up.
func endsOnSignal(command *cli.Command) *cli.Command {
	command.Before = func(*cli.Context) error {
		signal.Reset(os.Interrupt, syscall.SIGTERM)
		return nil
	}
	return command
}
