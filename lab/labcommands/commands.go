// Package labcommands defines the commands of drover lab with their options. The program drover-lab implements them, and drover starts it.
package labcommands

import (
	"time"

	"github.com/urfave/cli/v2"

	"github.com/drover-lb/drover/lab/probe"
	"github.com/drover-lb/drover/lab/uml"
)

// Action returns the implementation of a command. path names it without "lab", such as "run" or "probe http".
type Action func(path string) cli.ActionFunc

// New returns the command lab.
func New(action Action) *cli.Command {
	return &cli.Command{
		Name:  "lab",
		Usage: "run whole clusters on a real IPVS kernel, without root, and inject faults",
		Subcommands: []*cli.Command{
			runCommand(action),
			faultsCommand(action),
			checkCommand(action),
			onCommand(action),
			execCommand(action),
			kernelCommand(action),
			probeCommand(action),
		},
	}
}

func runCommand(action Action) *cli.Command {
	return &cli.Command{
		Name:      "run",
		Usage:     "build a cluster, run its scenario, and report the results",
		ArgsUsage: "NAME|DIRECTORY...",
		Description: "NAME is a built-in lab, such as one-director; without arguments the command lists them. A DIRECTORY contains a\n" +
			"lab.yaml. Each step is printed as it happens. The exit status is 0 if all expectations were met, 1 if not, and\n" +
			"2 if a lab.yaml is invalid.\n\n" +
			"The lab measures the speed of the machine. On a slow or busy one it waits longer, and an expectation about\n" +
			"time that only fails for this reason is reported as \"slow\" (not measured), which does not affect the\n" +
			"exit status.",
		Flags: []cli.Flag{
			&cli.StringFlag{Name: "kernel", Value: "auto", Usage: "`WHERE`: native (namespaces of this kernel; needs root and IPVS), uml (user-mode Linux; needs neither), or auto"},
			&cli.StringFlag{Name: "out", Usage: "write report.json and timeline.svg of each lab below this `DIR`"},
			&cli.BoolFlag{Name: "keep", Usage: "leave the lab running after the scenario: natively until ^C, in user-mode Linux with --shell"},
			&cli.BoolFlag{Name: "shell", Usage: "open a shell in the running lab after the scenario; there, drover lab on HOST enters a host"},
			&cli.BoolFlag{Name: "page", Usage: "make the web pages of directors and distributors available on this machine, and keep the lab running until ^C"},
			&cli.StringFlag{Name: "firewall", Usage: "install the default rules of firewall `NAME` on the directors: ufw or firewalld; needs iptables"},
			&cli.IntFlag{Name: "patience", Value: 1, Usage: "multiply all waiting times by `N`, 1 to 20, in addition to the automatic adjustment to slow machines; expectations stay unchanged"},
			&cli.BoolFlag{Name: "colour", Aliases: []string{"color"}, Usage: "colour the output even if it is not a terminal", EnvVars: []string{"DROVER_LAB_COLOUR"}},
		},
		Action: action("run"),
	}
}

func checkCommand(action Action) *cli.Command {
	return &cli.Command{
		Name:      "check",
		Usage:     "check the lab.yaml in each directory without running it",
		ArgsUsage: "DIRECTORY...",
		Action:    action("check"),
	}
}

func onCommand(action Action) *cli.Command {
	return &cli.Command{
		Name:            "on",
		Usage:           "enter a host of a running lab (lab run --shell or --keep)",
		ArgsUsage:       "HOST [COMMAND [ARG...]]",
		SkipFlagParsing: true,
		Action: func(c *cli.Context) error {
			if a := c.Args().First(); a == "-h" || a == "--help" { // the library passes these on to the command as well
				cli.HelpPrinter(c.App.Writer, cli.CommandHelpTemplate, c.Command)
				return nil
			}
			return action("on")(c)
		},
	}
}

func kernelCommand(action Action) *cli.Command {
	return &cli.Command{
		Name:  "kernel",
		Usage: "show which user-mode Linux kernel the lab uses; unpack one if necessary (without root)",
		Flags: []cli.Flag{
			&cli.StringFlag{Name: "dir", Value: uml.UnpackDir(), Usage: "unpack into this `DIR`"},
			&cli.StringFlag{Name: "suite", Usage: "unpack the kernel of another Debian `SUITE`, such as sid (faster) or bullseye (Linux 5.10)"},
		},
		Action: action("kernel"),
	}
}

func execCommand(action Action) *cli.Command {
	return &cli.Command{
		Name:      "exec",
		Usage:     "boot a user-mode Linux kernel with IPVS and run a command in it as root",
		ArgsUsage: "[--] COMMAND [ARG...]",
		Description: "The command sees this system's files and can write to them, but its changes are discarded when it\n" +
			"ends. The exit status is the command's. Without a COMMAND, it starts a shell.",
		Flags: []cli.Flag{
			&cli.IntFlag{Name: "memory", Value: 1024, Usage: "memory of the kernel in `MiB`"},
			&cli.DurationFlag{Name: "timeout", Value: 30 * time.Minute, Usage: "kill the kernel after this `TIME`"},
			&cli.StringFlag{Name: "share", Usage: "a `DIR` of this system in which the command's changes are kept"},
			&cli.StringSliceFlag{Name: "module", Usage: "first load a kernel `MODULE` with parameters, such as 'ip_vs conn_tab_bits=20'"},
			&cli.StringFlag{Name: "tap", Usage: "connect the kernel's interface vec0 to an existing tap `DEVICE` of this system"},
		},
		Action: action("exec"),
	}
}

func faultsCommand(action Action) *cli.Command {
	return &cli.Command{
		Name:      "faults",
		Usage:     "run labs many times and print the outage that each fault causes: median, p95 and maximum",
		ArgsUsage: "DIRECTORY...",
		Description: "Each round boots one kernel and runs the labs in it one after the other, so that the systems are\n" +
			"comparable. The outages are measured by the `measure` steps of each lab.yaml. Exit status 1 if an expectation\n" +
			"failed in any round, or the distribution exceeds a limit in a lab.yaml.",
		Flags: []cli.Flag{
			&cli.StringFlag{Name: "kernel", Value: "auto", Usage: "`WHERE`: native, uml, or auto, as for lab run"},
			&cli.IntFlag{Name: "rounds", Value: 20, Usage: "`NUMBER` of rounds, at least 1"},
			&cli.StringFlag{Name: "out", Usage: "write faults.json, and the reports and output of each round, below this `DIR`"},
		},
		Action: action("faults"),
	}
}

// probeCommand makes the lab's probes available as separate commands, which can also measure a real cluster.
func probeCommand(action Action) *cli.Command {
	target := &cli.StringFlag{Name: "target", Required: true, Usage: "`ADDRESS:PORT` to measure"}
	listen := &cli.StringFlag{Name: "listen", Required: true, Usage: "`ADDRESS:PORT` to serve"}
	every := &cli.DurationFlag{Name: "every", Value: 20 * time.Millisecond, Usage: "start one every `TIME`"}
	timeout := &cli.DurationFlag{Name: "timeout", Value: 2 * time.Second, Usage: "timeout of each"}
	// For labs, in which the clients share the CPUs with what they measure.
	share := &cli.Float64Flag{Name: "cpu-share", Hidden: true}
	client := func(name, usage string, flags ...cli.Flag) *cli.Command {
		flags = append([]cli.Flag{target, every, timeout, share}, flags...)
		return &cli.Command{Name: name, Usage: usage, Flags: flags, Action: action("probe " + name)}
	}
	server := func(name, usage string, flags ...cli.Flag) *cli.Command {
		return &cli.Command{Name: name, Usage: usage, Flags: append([]cli.Flag{listen}, flags...), Action: action("probe " + name)}
	}
	return &cli.Command{
		Name:        "probe",
		Usage:       "run one of the lab's measuring clients or back ends on this host",
		Description: "Events are written to standard output, one JSON object per line.",
		Subcommands: []*cli.Command{
			client("connect", "repeatedly open a new TCP connection and request a page",
				&cli.StringFlag{Name: "url", Usage: "request the page with this `URL` from the target"},
				&cli.StringSliceFlag{Name: "from", Usage: "connect from this `ADDRESS`; with several, from each in turn"}),
			client("udp", "repeatedly send a datagram from a new port and wait for its echo"),
			client("stream", "keep TCP connections to an echo server and repeatedly send a sequence number over each", &cli.IntFlag{Name: "count", Value: 1, Usage: "`NUMBER` of connections"},
				&cli.DurationFlag{Name: "lifetime", Usage: "replace each connection after this `TIME`; 0: keep it"}),
			client("upload", "send data to an echo server over one TCP connection, verify the echo, and exit",
				&cli.Int64Flag{Name: "size", Value: 10_000_000, Usage: "send at least this number of `BYTES`"},
				&cli.BoolFlag{Name: "hold", Usage: "continue slowly until SIGHUP"}),
			{
				Name: "arp", Usage: "repeatedly send ARP requests for an address",
				Flags:  []cli.Flag{&cli.StringFlag{Name: "address", Required: true, Usage: "the `ADDRESS` to ask for"}, every, share},
				Action: action("probe arp"),
			},
			{
				Name: "pace", Usage: "repeatedly do a small piece of work, and report when it was due and done",
				Action: action("probe pace"),
			},
			server("http", "serve pages that name this host and the client's address",
				&cli.DurationFlag{Name: "service-time", Usage: "a page keeps a worker busy for this `TIME`; " + probe.LoadPage + " reports the number of requests per worker"},
				&cli.IntFlag{Name: "workers", Value: 1, Usage: "`NUMBER` of pages at a time, with --service-time"}),
			server("echo", "echo TCP connections"),
			server("udp-echo", "echo UDP datagrams with the name of this host"),
		},
	}
}
