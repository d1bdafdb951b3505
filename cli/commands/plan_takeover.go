package commands

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/urfave/cli/v2"

	"github.com/drover-lb/drover/api"
	"github.com/drover-lb/drover/api/spec"
	"github.com/drover-lb/drover/cli/output"
	"github.com/drover-lb/drover/internal/cmdline"
	"github.com/drover-lb/drover/internal/host/program"
	"github.com/drover-lb/drover/internal/phrase"
	"github.com/drover-lb/drover/internal/quoting"
)

// takeoverTimeout limits the checks and trackers of a takeover, with all their retries.
const takeoverTimeout = 15 * time.Minute

// checkTakeoverFlags rejects the flags of drover plan that would have no effect.
func checkTakeoverFlags(c *cli.Context) error {
	for _, flag := range []string{"config", "accept"} {
		if c.IsSet(flag) && !c.Bool("takeover") {
			return cli.Exit("--"+flag+" requires --takeover", 2)
		}
	}
	if c.IsSet("ownership") && c.Bool("takeover") {
		return cli.Exit("--takeover compares all services: remove --ownership", 2)
	}
	return nil
}

// planTakeover lets the director's program run the checks and trackers of planned, and fails if it would serve anything else than this
// host does now.
func planTakeover(c *cli.Context, planned *spec.File) error {
	path, shared := c.Path("file"), specification(c.Path("file"), ofAll)
	if shared != nil {
		path = cmp.Or(c.Path("config"), directorFileFor(path))
		own, err := spec.Load(path)
		if err == nil {
			planned, err = own.With(planned)
		}
		if err != nil {
			return cli.Exit(fmt.Errorf("--takeover needs the director's file, which --config names: %w", err), 2)
		}
	} else if planned.Replicated {
		return cli.Exit(path+" has no VIPs and services: name the specification with -f, and this file with --config", 2)
	}
	if os.Geteuid() != 0 {
		return errors.New("--takeover needs root, to read the IPVS table and to run scripts as their users")
	}
	ctx, cancel := cmdline.ContextWithTimeout(c, takeoverTimeout)
	defer cancel()
	path, err := filepath.Abs(path)
	if err != nil {
		return err
	}
	cmd, sandbox, err := likeDirector(ctx, "--config", path, "--"+api.TryTakeoverFlag)
	if err != nil {
		return err
	}
	listScripts(c.App.ErrWriter, planned, sandbox)
	cmd.Stdin, cmd.Stderr = bytes.NewReader(shared), io.MultiWriter(c.App.ErrWriter) // not a file, so that it gets a pipe
	result, err := cmd.Output()
	var trial api.TakeoverTrial
	if err == nil {
		err = json.Unmarshal(result, &trial)
	}
	if err != nil {
		return fmt.Errorf("failed to run the checks %s: %v", sandbox, cmp.Or(ctx.Err(), err))
	}
	return reportTrial(c, &trial)
}

// directorFileFor returns the director's file in the directory of a specification, as drover init writes them, or the usual one.
func directorFileFor(path string) string {
	own := filepath.Join(filepath.Dir(path), "director.yaml")
	if _, err := os.Stat(own); err == nil {
		return own
	}
	return "/etc/drover/director.yaml"
}

// listScripts names the programs that the trial runs, without their arguments, which may be secret.
func listScripts(w io.Writer, f *spec.File, sandbox string) {
	var lines []string
	scan := program.KeepalivedScan{} // the trial reports these instead
	for _, p := range f.Programs() {
		line := fmt.Sprintf("  %s as %s, for %s\n", quoting.Terminal(cmp.Or(program.Wrapped(p.Argv), p.Argv[0])), p.User, p.Of)
		if p.Decides && !slices.Contains(lines, line) && !scan.Finds(p.Argv) {
			lines = append(lines, line)
		}
	}
	if len(lines) > 0 {
		fmt.Fprintf(w, "Running these scripts %s:\n%s", sandbox, strings.Join(lines, ""))
	}
}

// reportTrial prints the differences, and returns an error unless all are accepted.
func reportTrial(c *cli.Context, trial *api.TakeoverTrial) error {
	var text strings.Builder
	var open []string
	for i := range trial.Differences {
		d := &trial.Differences[i]
		d.Accepted = slices.Contains(c.StringSlice("accept"), d.Name)
		if d.Accepted {
			text.WriteString("accepted: ")
		} else {
			open = append(open, d.Name)
		}
		text.WriteString(quoting.Terminal(d.Name+": "+d.Text) + "\n")
	}
	fmt.Fprintf(&text, "# unchanged: %s, %s\n", phrase.Plural(trial.VIPs, "virtual IP"), phrase.Plural(trial.Servers, "real server"))
	var err error
	if c.String("output") == "json" {
		err = output.PrintJSON(c.App.Writer, trial)
	} else {
		_, err = io.WriteString(c.App.Writer, text.String())
	}
	if err != nil || len(open) == 0 {
		return err
	}
	return fmt.Errorf("the takeover would make %s: fix the cause of each, or accept it by name, such as --accept %s",
		phrase.Plural(len(open), "change"), open[0])
}
