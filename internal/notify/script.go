package notify

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os/exec"
	"slices"
	"strings"

	"github.com/drover-lb/drover/internal/conf/notifyconf"
	"github.com/drover-lb/drover/internal/host/program"
	"github.com/drover-lb/drover/internal/phrase"
)

// envPrefix is the prefix of the environment variables for programs. DROVER_DIRECTOR, which the command line reads, must not have it.
const envPrefix = "DROVER_EVENT_"

// nothingSent has the exit statuses that ask for prompt retries: curl cannot resolve a name or connect, and EX_TEMPFAIL of sysexits.h.
var nothingSent = []int{6, 7, 75}

// script runs a program for each event. Exit status 0 means that it has accepted the event.
type script struct {
	set      *notifyconf.Script
	response string
}

func (*script) most() int { return 1 }

func (s *script) reply() string { return s.response }

// environment returns the environment variables for an event.
func environment(e *Event) []string {
	var out []string
	for _, f := range e.fields() {
		out = append(out, envPrefix+strings.ToUpper(f.name)+"="+strings.ReplaceAll(f.value, "\x00", ""))
	}
	return out
}

func (s *script) send(ctx context.Context, list []*Event) error {
	cred, err := program.Credential(s.set.User, false)
	if err != nil {
		return fmt.Errorf("cannot be run as %q: %w", s.set.User, err)
	}
	in, err := json.Marshal(list[0])
	if err != nil {
		return &rejectedError{err}
	}
	cmd := program.New(ctx, cred, environment(list[0]), s.set.Command...)
	cmd.Stdin = bytes.NewReader(append(in, '\n'))
	if err := cmd.Start(); err != nil {
		return fmt.Errorf("cannot be run: %w", err)
	}
	if err := cmd.Wait(); err != nil {
		if output := cmd.Words(); output != "" {
			err = fmt.Errorf("%w: %s", err, output)
		}
		if exit, ok := errors.AsType[*exec.ExitError](err); ok && slices.Contains(nothingSent, exit.ExitCode()) {
			return err
		}
		return &unconfirmedError{err}
	}
	s.response = phrase.Line(cmd.Words(), program.MaxWords)
	return nil
}
