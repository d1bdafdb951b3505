package doctor

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/drover-lb/drover/internal/phrase"
)

// Options of [Read].
type Options struct {
	// Roles limits the findings. By default, these are the roles with a running daemon, or with a configuration file in Dir that is not
	// empty.
	Roles []Role
	// File is the configuration file if Roles contains a single role. By default, it is the file of the running daemon, or the one in Dir.
	File string
	// Dir is the directory of the configuration files; default /etc/drover.
	Dir string
	// Ask requests a path from the director of this host through its socket, and decodes the response into out.
	Ask func(ctx context.Context, socket, path string, out any) error
}

// Time limits.
const (
	stepTimeout = 10 * time.Second // of one reader
	// quiet is the initial time limit for replies from the network. Requests without a reply are repeated with a longer one.
	quiet   = 250 * time.Millisecond
	patient = time.Second
)

// ErrNoRole is returned if the host has no role in a cluster.
var ErrNoRole = errors.New("no daemon of Drover runs here, and none is configured")

// reader reads one aspect of the host. It returns a function that stores the result in the facts.
type reader struct {
	what string
	read func(context.Context) (enter func(*Facts), err error)
}

// Read examines the host. It returns an error if the file of a role in Options.Roles is invalid, or [ErrNoRole]. Other failures are listed
// in Missed.
func Read(ctx context.Context, o Options) (*Facts, error) {
	f := &Facts{Operator: operatorAddress(), Manual: manualDirectory()}
	if err := f.readDaemons(&o); err != nil {
		return nil, err
	}
	f.run(ctx, reader{"the specification of the cluster", readSpec(f, o.Ask)}, reader{"the interfaces", readLinks})
	f.run(ctx, reader{"the interfaces", readLRO(f.Links)}, reader{"the routes", readRouted(0)},
		reader{"routes to real servers with masquerading", readNATPaths(f)})
	f.run(ctx,
		reader{"settings of the kernel", readSettings(f.settingKeys())},
		reader{"modules of the kernel", readModules(f.wanted())},
		reader{"files", readFiles(f.files())},
		reader{"routes to real servers", readRoutes(f)},
		reader{"the rules of the firewall", readFirewall(nil)},
		reader{"the IPVS table", readTable(f)},
		reader{"the status of the director", readProblems(f, o.Ask)},
		reader{"the sorry servers", readSorryServers(f, o.Ask)},
		reader{"the clock", readClock},
		reader{"programs", readMissing(f)},
		reader{"sockets", readSockets(f)},
		reader{"drover-speaker", readSpeaker(f, o.Ask)},
		reader{"other BGP speakers", readSpeakers(f)},
	)
	f.run(ctx, reader{"other voters", readNodes(f)}, reader{"the hosts that answer for virtual IPs", readAnswers(f)},
		reader{"the tunnels", readTunnels(f, o.Ask)})
	f.run(ctx, reader{"the key of the cluster", readKeys(f)}, reader{"features of the kernel", readFeatures(f)})
	f.run(ctx, reader{"duplicate addresses", readDuplicates(f)}, reader{"the status of the agent", readMembership(f, o.Ask)})
	return f, nil
}

// manualDirectory returns the directory of the manual that is installed with this program; "" if there is none.
func manualDirectory() string {
	program, err := os.Executable()
	if err != nil {
		return ""
	}
	dir := filepath.Join(filepath.Dir(program), "../share/doc/drover/docs")
	if _, err := os.Stat(dir); err != nil {
		return ""
	}
	return dir
}

// run runs readers concurrently. It ignores the results of those that exceed the time limit.
func (f *Facts) run(ctx context.Context, list ...reader) { f.runWithin(ctx, stepTimeout, list...) }

func (f *Facts) runWithin(ctx context.Context, timeout time.Duration, list ...reader) {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	type result struct {
		enter func(*Facts)
		err   error
	}
	results := make([]chan result, len(list))
	for i, r := range list {
		results[i] = make(chan result, 1)
		go func() {
			enter, err := r.read(ctx)
			results[i] <- result{enter, err}
		}()
	}
	late := time.After(timeout + quiet) // readers that honour ctx have ended by then
	for i, r := range list {
		var got result
		select {
		case got = <-results[i]:
		case <-late:
			got.err = fmt.Errorf("not done after %s", timeout)
			late = time.After(0)
			if len(results[i]) > 0 { // only an earlier reader was late
				got = <-results[i]
			}
		}
		if got.enter != nil {
			got.enter(f)
		}
		if got.err != nil {
			f.miss("%s: %v", r.what, phrase.Cause(got.err))
		}
	}
}

func (f *Facts) miss(format string, args ...any) {
	if text := fmt.Sprintf(format, args...); !slices.Contains(f.Missed, text) {
		f.Missed = append(f.Missed, text)
	}
}
