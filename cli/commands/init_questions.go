package commands

import (
	"bufio"
	"errors"
	"fmt"
	"strconv"
	"strings"

	"github.com/urfave/cli/v2"

	"github.com/drover-lb/drover/cli/initfiles"
	"github.com/drover-lb/drover/internal/conf/clusterconf"
)

var errNoInput = errors.New("standard input has no answer")

// initForm fills a cluster from the options of drover init, and asks for missing ones.
type initForm struct {
	c   *cli.Context
	in  *bufio.Reader
	out *initfiles.Cluster
}

// askForCluster reads the options and asks for missing ones, again after an invalid answer.
func askForCluster(c *cli.Context) (*initfiles.Cluster, error) {
	f := initForm{c: c, in: bufio.NewReader(c.App.Reader), out: &initfiles.Cluster{Interface: c.String("interface")}}
	steps := []func() error{f.options, f.protocol, f.vips, f.directors, f.servers, f.writes, f.thirdVote, f.trackedPort}
	if c.IsSet("from") {
		steps = []func() error{f.options, f.protocol, f.imported, f.directors, f.importedServers, f.writes, f.thirdVote}
	}
	for _, step := range steps {
		if err := step(); err != nil {
			return nil, err
		}
	}
	return f.out, nil
}

// options reads the options that have no question.
func (f *initForm) options() error {
	port, mode := f.c.Uint("port"), clusterconf.Mode(f.c.String("mode"))
	action := f.c.String("without-majority")
	f.out.Keep, f.out.Pool = action == "keep", f.c.String("pool")
	switch {
	case action != "release" && action != "keep":
		return fmt.Errorf("--without-majority %s: must be release or keep", action)
	case f.c.IsSet("services"):
		return errors.New("--services needs --add: write the files of the cluster first")
	case f.c.IsSet("distributors") || f.c.IsSet("pool") && (f.c.IsSet("from") || f.c.Bool("floating")):
		return errors.New("--distributors or --pool needs --add: write the files of the cluster first")
	case !clusterconf.ValidName(f.out.Pool):
		return fmt.Errorf("--pool %q: a new cluster has one pool, whose name must be %s", f.out.Pool, clusterconf.NameRule)
	case port < 1 || port > 65535:
		return fmt.Errorf("--port %d: must be 1 to 65535", port)
	case mode != clusterconf.Lease && mode != clusterconf.Priority:
		return fmt.Errorf("--mode %s: must be lease or priority", mode)
	case f.c.Bool("floating") && f.c.IsSet("servers"):
		return errors.New("--floating has no real servers: remove it, or --servers")
	}
	f.out.Port, f.out.Priority, f.out.Floating = uint16(port), mode == clusterconf.Priority, f.c.Bool("floating")
	return nil
}

func (f *initForm) protocol() error {
	f.out.Protocol = f.c.String("protocol")
	switch {
	case !f.c.IsSet("protocol"):
	case f.out.Protocol != initfiles.TCP && f.out.Protocol != initfiles.UDP:
		return fmt.Errorf("--protocol %s: must be tcp or udp", f.out.Protocol)
	case f.c.IsSet("from"), f.c.Bool("floating"):
		return errors.New("--protocol is for the service of a new site: remove it, or --from and --floating")
	}
	return nil
}

func (f *initForm) vips() error {
	return f.read("vip", "Virtual IP, an unused address that clients will connect to", f.out.ParseVIPs)
}

func (f *initForm) directors() error {
	question := "Addresses of the directors, two for failover"
	if f.out.Import != nil {
		question = "Addresses of the directors, starting with the one that is active now"
	}
	return f.read("directors", question, func(list []string) (err error) {
		f.out.Directors, err = initfiles.ParseNodes(list, "director")
		return err
	})
}

func (f *initForm) servers() error {
	if f.out.Floating {
		return nil
	}
	const question = "Addresses of the real servers (directors may be among them), or none for only a floating address"
	err := f.read("servers", question, func(list []string) (err error) {
		f.out.Servers = nil
		if f.out.Floating = isNone(list); !f.out.Floating {
			f.out.Servers, err = initfiles.ParseNodes(list, "web")
		}
		return err
	})
	if errors.Is(err, errNoInput) {
		return fmt.Errorf("%w; for only a floating address, use --floating", err)
	}
	return err
}

func (f *initForm) writes() error {
	if !f.out.NeedsWrites() && !f.c.IsSet("writes") {
		return nil
	}
	const question = "Servers that accept writes: one (the first; the others are replicas), or all"
	err := f.read("writes", question, func(list []string) error {
		f.out.Writes = strings.Join(list, " ")
		if f.out.Writes != initfiles.WritesOne && f.out.Writes != initfiles.WritesAll {
			return errors.New("must be one or all")
		}
		return nil
	})
	if errors.Is(err, errNoInput) {
		return fmt.Errorf("%w; use --writes one if only the first server accepts writes, or --writes all if each does", err)
	}
	return err
}

func (f *initForm) thirdVote() error {
	if !f.out.NeedsWitness() && !f.c.IsSet("witness") {
		return nil
	}
	const question = "Two directors need a third vote. Without one, they use mode: priority, and a partition gives two holders.\n" +
		"Address of a third host, which only votes, or none"
	err := f.read("witness", question, func(list []string) (err error) {
		f.out.Witnesses = nil
		if isNone(list) {
			f.out.Priority = f.out.Priority || f.out.NeedsWitness()
			return nil
		}
		f.out.Witnesses, err = initfiles.ParseNodes(list, "witness")
		return err
	})
	if errors.Is(err, errNoInput) {
		return fmt.Errorf("%w; if there is no third host, use --mode priority, with which a partition gives two holders", err)
	}
	return err
}

// trackedPort asks for the port that floating addresses follow. Without input, they follow none.
func (f *initForm) trackedPort() error {
	if !f.out.Floating || f.c.IsSet("port") {
		return nil
	}
	f.out.Port = 0
	if f.c.IsSet("vip") && f.c.IsSet("directors") {
		return nil // the command line is complete
	}
	err := f.read("port", "Port that should be open on the host with the address, such as 443, or none", func(list []string) error {
		if isNone(list) {
			return nil
		}
		port, err := strconv.ParseUint(list[0], 10, 16)
		if err != nil || port == 0 || len(list) > 1 {
			return errors.New("expected one port from 1 to 65535, or none")
		}
		f.out.Port = uint16(port)
		return nil
	})
	if errors.Is(err, errNoInput) {
		return nil
	}
	return err
}

// splitList splits a list at commas and white space.
func splitList(text string) []string {
	return strings.FieldsFunc(text, func(r rune) bool { return strings.ContainsRune(", \t\r\n", r) })
}

func isNone(list []string) bool { return len(list) == 1 && strings.EqualFold(list[0], "none") }

// read passes the words of an option to set. If the option is missing, it asks until the answer is valid.
func (f *initForm) read(flag, question string, set func([]string) error) error {
	w := textWriter(f.c)
	for {
		text := f.c.String(flag)
		if !f.c.IsSet(flag) {
			fmt.Fprintf(w, "%s: ", question)
			line, err := f.in.ReadString('\n')
			if err != nil && strings.TrimSpace(line) == "" {
				fmt.Fprintln(w)
				return fmt.Errorf("--%s is missing, and %w", flag, errNoInput)
			}
			text = line
		}
		list := splitList(text)
		err := errors.New("a value is required")
		if len(list) > 0 {
			err = set(list)
		}
		if err == nil {
			err = f.out.CheckConflicts()
		}
		switch {
		case err == nil:
			return nil
		case f.c.IsSet(flag):
			return fmt.Errorf("--%s: %w", flag, err)
		}
		fmt.Fprintf(w, "%v\n", err)
	}
}
