package daemon

import (
	"bytes"
	"fmt"
	"io"
	"strings"

	"github.com/urfave/cli/v2"

	"github.com/drover-lb/drover/internal/conf/clusterconf"
	"github.com/drover-lb/drover/internal/conf/keyring"
	"github.com/drover-lb/drover/internal/daemon/process"
	"github.com/drover-lb/drover/internal/quoting"
)

const storedFix = "the stored specification has restrictions that cannot be enforced, so a restart would close what they protect: " +
	"run drover save > site.yaml, correct that file, and run drover apply -f site.yaml"

// checkGarbage is the garbage between collections during a check. Collections would take a third of its CPU time, and free little.
var checkGarbage = process.Garbage{Bytes: 48 << 20, Percent: 100}

// Checked has the further checks of a file that has no errors.
type Checked struct {
	// Obstacles returns why the daemon cannot start with it on this host. If strict is true, it adds what only matters for an imminent start.
	Obstacles func(strict bool) []string
	// Stored returns the unenforceable restrictions of the stored specification with which the daemon would start. It may be nil.
	Stored func() error
	// Harm returns how a restart with it would hurt clients, with the fix. It may be nil.
	Harm func() error
	// Unsupported describes its features that the kernel lacks, although the daemon starts.
	Unsupported func() []string
}

// check validates a file. It prints the summary of [Command.Check] only if the daemon can start with the file on this host.
func (d *Command) check(path string, strict bool, stdout, stderr io.Writer) error {
	checkGarbage.Allow()
	stdout, stderr = quoting.TerminalWriter{To: stdout}, quoting.TerminalWriter{To: stderr}
	var summary bytes.Buffer
	file, err := d.Check(path, &summary, stderr)
	if err != nil {
		return err
	}
	if strict && file.Stored != nil {
		if err := file.Stored(); err != nil {
			_, _ = fmt.Fprintf(stderr, "%v\n%s\n", err, storedFix)
			return cli.Exit("", ExitUsage)
		}
	}
	if strict && file.Harm != nil {
		if err := file.Harm(); err != nil {
			_, _ = fmt.Fprintln(stderr, err)
			return cli.Exit("", ExitUsage)
		}
	}
	if strict {
		for _, text := range file.Unsupported() {
			_, _ = fmt.Fprintf(stderr, "%s: warning: %s\n", path, text)
		}
	}
	obstacles := file.Obstacles(strict)
	if len(obstacles) == 0 {
		_, err := summary.WriteTo(stdout)
		return err
	}
	text := fmt.Sprintf("%s: %s cannot start with this file on this host: %s", path, d.Name, strings.Join(obstacles, "; "))
	if strict {
		_, _ = fmt.Fprintln(stderr, text)
		return cli.Exit("", ExitUsage)
	}
	_, err = fmt.Fprintln(stdout, text)
	return err
}

// ClusterObstacles returns why a daemon cannot start as a member of a cluster on this host. o may be nil.
func ClusterObstacles(o *clusterconf.Options) []string {
	if o == nil || o.Standalone {
		return nil
	}
	if _, err := keyring.ReadFile(o.KeyFile); err != nil {
		return []string{"cluster: key_file: " + err.Error()}
	}
	return nil
}
