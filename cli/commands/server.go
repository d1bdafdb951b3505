package commands

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/urfave/cli/v2"

	"github.com/drover-lb/drover/api"
	"github.com/drover-lb/drover/api/spec"
	"github.com/drover-lb/drover/api/spec/edit"
	"github.com/drover-lb/drover/cli/connect"
	"github.com/drover-lb/drover/internal/cmdline"
	"github.com/drover-lb/drover/ipvs"
)

func serverCommand() *cli.Command {
	const args = "[SERVICE] SERVER"
	const help = serviceArg + " SERVER is a name or an address, or the option -r. SERVICE/SERVER works, too."
	const every = " Without SERVICE, the command applies to all services that have the server.\n\n"
	const self = "With --self, it applies to this host, through its agent, and the only argument is SERVICE."
	nameFlag := &cli.StringFlag{Name: "name", Usage: "`NAME` of the real server"}
	return &cli.Command{
		Name: "server", Usage: "add, edit, delete, drain and undrain real servers",
		Subcommands: []*cli.Command{
			{
				Name: "add", Usage: "add a real server to a service",
				UsageText:   "drover server add [options] SERVICE ADDRESS[:PORT]",
				Description: help + "\n\n" + editHelp,
				Flags:       cmdline.Join(keyFlags, serverFlags, []cli.Flag{nameFlag, backupFlag}, editFlags),
				Action:      connect.Action(0, 2, addServer),
			},
			{
				Name: "edit", Usage: "change options of a real server",
				UsageText: "drover server edit [options] " + args,
				Description: "Unlike ipvsadm -e, it only changes the given options. For a member of a pool, it sets the weight, the " +
					"thresholds and --backup in the specification, which override the file of its agent. " + help + every + editHelp,
				Flags:  cmdline.Join(keyFlags, serverFlags, []cli.Flag{nameFlag, backupFlag, resetFlag, absentFlag}, editFlags),
				Action: connect.Action(0, 2, editServer),
			},
			{
				Name: "delete", Aliases: []string{"rm"}, Usage: "delete a real server from a service, or forget a member of a pool",
				UsageText: "drover server delete [options] " + args,
				Description: "A member of a pool must have left, or its agent and its checks must fail. All nodes then forget it in all " +
					"services, and its drains and settings end. It joins again if its agent returns. The voters do not change.\n\n" +
					help + every + editHelp,
				Flags:  cmdline.Join(keyFlags, serverFlags[:1], editFlags),
				Action: connect.Action(0, 2, deleteServer),
			},
			{
				Name: "drain", Usage: "stop new connections to a real server, and let established ones finish",
				UsageText: "drover server drain [options] " + args,
				Description: "The drain ends some seconds after the last active connection, or at the deadline; drover status shows the progress. It continues after a " +
					"restart of the director, and on another director. The specification keeps the weight of the server. drover apply does not end " +
					"a drain. " + self + "\n\n" +
					help + every + editHelp,
				Flags:  cmdline.Join(keyFlags, serverFlags[:1], drainFlags, []cli.Flag{selfFlag, absentFlag}, drainEditFlags()),
				Action: drainAction(false),
			},
			{
				Name: "undrain", Usage: "send new connections to a drained real server again",
				UsageText: "drover server undrain [options] " + args,
				Description: "A server with weight 0 gets back its previous weight from the history, or 1. A member of a pool joins it again. " +
					self + " It then only ends drains that were started with --self.\n\n" + help + every + editHelp,
				Flags:  cmdline.Join(keyFlags, serverFlags[:2], []cli.Flag{undrainWaitFlag, selfFlag}, drainEditFlags()),
				Action: drainAction(true),
			},
		},
	}
}

// serverOf reads the arguments SERVICE and SERVER. ok is false if no service is given, which means all of them.
func serverOf(c *cli.Context) (ref edit.Ref, ok bool, server edit.ServerRef, err error) {
	args := c.Args().Slice()
	if len(args) == 1 && !c.IsSet("real-server") {
		if svc, srv, both := strings.Cut(args[0], "/"); both {
			args = []string{svc, srv}
		}
	}
	most := 2
	if c.IsSet("real-server") {
		most = 1
	}
	ref, ok, args, err = refOf(c, args, most)
	if err != nil {
		return ref, ok, server, err
	}
	text := c.String("real-server")
	if most == 2 {
		if len(args) != 1 {
			return ref, ok, server, cmdline.UsageErrorf(c, "SERVER is missing")
		}
		text = args[0]
	}
	return ref, ok, edit.ParseServer(text), nil
}

// serverOptions returns a function that applies the options of the command line to a real server.
func serverOptions(c *cli.Context) (func(*spec.RealServer) error, error) {
	weight, hasWeight, err := number(c, "weight", ipvs.MaxWeight)
	if err != nil {
		return nil, err
	}
	upper, hasUpper, err := number(c, "u-threshold", 1<<31-1)
	if err != nil {
		return nil, err
	}
	lower, hasLower, err := number(c, "l-threshold", 1<<31-1)
	if err != nil {
		return nil, err
	}
	port, hasPort, err := number(c, "tun-port", 65535)
	if err != nil {
		return nil, err
	}
	forward, given := ipvs.DirectRoute, ""
	for _, f := range []struct {
		name    string
		forward ipvs.Forward
	}{{"gatewaying", ipvs.DirectRoute}, {"ipip", ipvs.Tunnel}, {"masquerading", ipvs.Masq}} {
		if c.Bool(f.name) {
			if given != "" {
				return nil, cmdline.UsageErrorf(c, "--%s and --%s exclude each other", given, f.name)
			}
			forward, given = f.forward, f.name
		}
	}
	types := map[string]ipvs.TunnelType{"ipip": ipvs.TunnelIPIP, "gue": ipvs.TunnelGUE, "gre": ipvs.TunnelGRE}
	kind, ok := types[c.String("tun-type")]
	if !ok && c.IsSet("tun-type") {
		return nil, cmdline.UsageErrorf(c, "--tun-type (%q) must be ipip, gue or gre", c.String("tun-type"))
	}
	return func(d *spec.RealServer) error {
		if c.IsSet("name") {
			d.Name = c.String("name")
		}
		if c.IsSet("backup") {
			d.Backup = c.Bool("backup")
		}
		if hasWeight {
			d.Weight = weight
		}
		if hasUpper {
			d.Upper = upper
		}
		if hasLower {
			d.Lower = lower
		}
		if given != "" {
			d.Forward = forward
			if forward != ipvs.Tunnel {
				d.TunnelType, d.TunnelPort, d.TunnelFlags = 0, 0, 0
			}
		}
		if c.IsSet("tun-type") {
			d.TunnelType = kind
		}
		if hasPort {
			d.TunnelPort = uint16(port)
		}
		for name, f := range map[string]ipvs.TunnelFlags{"tun-nocsum": ipvs.TunnelNoChecksum, "tun-csum": ipvs.TunnelChecksum, "tun-remcsum": ipvs.TunnelRemoteChecksum} {
			if c.Bool(name) {
				d.TunnelFlags = f
			}
		}
		if d.Forward != ipvs.Tunnel && (c.IsSet("tun-type") || hasPort || c.Bool("tun-csum") || c.Bool("tun-remcsum") || c.Bool("tun-nocsum")) {
			return errors.New("the options of tunnels need --ipip")
		}
		return nil
	}, nil
}

func addServer(ctx context.Context, c *cli.Context, d *api.Client) error {
	ref, ok, server, err := serverOf(c)
	if err != nil {
		return err
	}
	if !ok && (server.Addr.IsValid() || c.IsSet("real-server")) {
		return cmdline.UsageErrorf(c, "SERVICE is missing")
	}
	if !ok {
		return cmdline.UsageErrorf(c, "the address of the real server is missing after %s", server)
	}
	if !server.Addr.IsValid() {
		return cmdline.UsageErrorf(c, "%s is not an address, such as 10.0.0.11 or 10.0.0.11:80", server)
	}
	options, err := serverOptions(c)
	if err != nil {
		return err
	}
	r := spec.RealServer{Destination: ipvs.Destination{DestKey: ipvs.DestKey{Addr: server.Addr, Port: server.Port}, Weight: 1, Forward: ipvs.DirectRoute}}
	if err := options(&r); err != nil {
		return cli.Exit(err, 2)
	}
	return changeService(ctx, c, d, ref, edit.AddServer(ref, r))
}

// inServices applies a change to a real server in one service, or in all that list it.
func inServices(ref edit.Ref, one bool, server edit.ServerRef, f func(edit.Ref) edit.Change) edit.Change {
	return func(s *spec.Spec) error {
		if one {
			return f(ref)(s)
		}
		found := false
		var names []string
		for i := range s.Services {
			for j := range s.Services[i].RealServers {
				names = append(names, s.Services[i].RealServers[j].Name)
			}
			if server.Index(&s.Services[i]) >= 0 {
				found = true
				if err := f(edit.Ref{Key: s.Services[i].Key})(s); err != nil {
					return err
				}
			}
		}
		if !found {
			return fmt.Errorf("no service lists a real server %s%s (drover service list shows them all, and members of pools)", server, cmdline.DidYouMean(server.Name, names))
		}
		return nil
	}
}
