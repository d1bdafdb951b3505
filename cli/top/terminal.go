package top

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"os/signal"
	"strings"
	"syscall"
	"time"

	"github.com/urfave/cli/v2"
	"golang.org/x/term"

	"github.com/drover-lb/drover/api"
	"github.com/drover-lb/drover/cli/connect"
	"github.com/drover-lb/drover/cli/output"
	"github.com/drover-lb/drover/internal/admin"
	"github.com/drover-lb/drover/internal/cmdline"
	"github.com/drover-lb/drover/internal/quoting"
	"github.com/drover-lb/drover/internal/wakeup"
)

// look fetches a sample.
func look(ctx context.Context, d *api.Client) (*sample, error) {
	ctx, cancel := context.WithTimeout(ctx, cmdline.ClusterTimeout)
	defer cancel()
	cluster, err := api.GetCluster.Call(ctx, d, api.WithoutTables)
	s := &sample{cluster: cluster}
	if _, refused := errors.AsType[*admin.Error](err); refused {
		if x, err := lookDistributor(ctx, d); err == nil && x.distributor.Engine != "" {
			return x, nil
		}
		s.cluster = nil // a standalone director
	} else if err != nil {
		return nil, err
	}
	s.services, err = api.GetServices.Call(ctx, d)
	return s, err
}

// sampleTwice takes the samples for the first rates. For a director, they must be two updates of the kernel's counters apart.
func sampleTwice(ctx context.Context, d *api.Client, s *Screen, interval time.Duration) error {
	start := time.Now()
	x, err := look(ctx, d)
	if err != nil {
		return err
	}
	s.take(x)
	pause := 2 * counterUpdate
	if x.distributor != nil {
		pause = min(interval, time.Second)
	}
	if !wakeup.Sleep(ctx, pause-time.Since(start)) {
		return ctx.Err()
	}
	x, err = look(ctx, d)
	if err == nil {
		s.take(x)
	}
	return err
}

// Print prints samples one after the other.
func Print(c *cli.Context, d *api.Client, s *Screen, interval time.Duration, count int) error {
	err := sampleTwice(c.Context, d, s, interval)
	for i := range count {
		if i > 0 {
			select {
			case <-time.After(interval):
			case <-c.Context.Done():
				return nil
			}
			var x *sample
			if x, err = look(c.Context, d); err == nil {
				s.take(x)
			}
		}
		if c.Context.Err() != nil {
			return nil
		}
		if err != nil {
			return connect.ExitError(err)
		}
		s.width, s.height = cmp.Or(output.SizeOf(c.App.Writer).Columns, 200), 1<<20
		rows := s.rows(s.before(), s.after())
		s.height = len(s.head()) + 1 + len(rows) + 1
		lines := s.lines()
		for _, l := range lines[:len(lines)-1] {
			fmt.Fprintln(c.App.Writer, strings.TrimRight(l, " "))
		}
		fmt.Fprintln(c.App.Writer)
	}
	return nil
}

// Run shows the screen until the user quits, and then restores the terminal.
func Run(ctx context.Context, d *api.Client, s *Screen, interval time.Duration, in, out *os.File) error {
	// Without a director, this fails before the screen is drawn, like all commands.
	first, err := look(ctx, d)
	if err != nil {
		return connect.ExitError(err)
	}
	s.take(first)
	old, err := term.MakeRaw(int(in.Fd()))
	if err != nil {
		return fmt.Errorf("failed to prepare the terminal: %w", err)
	}
	// The alternate screen, without cursor and without line wrapping (xterm's private modes).
	fmt.Fprint(out, "\x1b[?1049h\x1b[?25l\x1b[?7l")
	defer func() {
		fmt.Fprint(out, "\x1b[?7h\x1b[?25h\x1b[?1049l")
		term.Restore(int(in.Fd()), old)
	}()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()

	keys := make(chan string)
	go func() { // ends with the program: reads from a terminal cannot time out
		buf := make([]byte, 64)
		for {
			n, err := in.Read(buf)
			if err != nil {
				cancel()
				return
			}
			for _, k := range splitKeys(string(buf[:n])) {
				select {
				case keys <- k:
				case <-ctx.Done():
					return
				}
			}
		}
	}()
	type answer struct {
		s   *sample
		err error
	}
	answers := make(chan answer, 1)
	resized := make(chan os.Signal, 1)
	signal.Notify(resized, syscall.SIGWINCH)
	defer signal.Stop(resized)
	tick := time.NewTicker(interval)
	defer tick.Stop()
	asking := false
	for {
		if w, h, err := term.GetSize(int(out.Fd())); err == nil {
			s.width, s.height = w, h
		}
		var b strings.Builder
		b.WriteString("\x1b[H")
		for i, l := range s.lines() {
			if i > 0 {
				b.WriteString("\r\n")
			}
			b.WriteString(quoting.Terminal(l, output.Colours...) + "\x1b[K")
		}
		b.WriteString("\x1b[J")
		if _, err := out.WriteString(b.String()); err != nil {
			return err
		}
		select {
		case <-ctx.Done():
			return nil
		case k := <-keys:
			if s.key(k) {
				return nil
			}
		case <-resized:
		case <-tick.C:
			if !asking {
				asking = true
				go func() {
					x, err := look(ctx, d)
					answers <- answer{x, err}
				}()
			}
		case a := <-answers:
			asking = false
			if a.err != nil {
				s.trouble = a.err.Error()
			} else {
				s.take(a.s)
			}
		}
	}
}

// splitKeys splits input into keys: characters, or the sequences that terminals send for arrows (ECMA-48, 5.4).
func splitKeys(text string) []string {
	var out []string
	for len(text) > 0 {
		n := 1
		if strings.HasPrefix(text, "\x1b[") {
			for n = 2; n < len(text) && (text[n] < 0x40 || text[n] > 0x7e); n++ {
			}
			n = min(n+1, len(text))
		} else if strings.HasPrefix(text, "\x1bO") && len(text) > 2 { // arrows in application mode
			out = append(out, "\x1b["+text[2:3])
			text = text[3:]
			continue
		}
		out = append(out, text[:n])
		text = text[n:]
	}
	return out
}
