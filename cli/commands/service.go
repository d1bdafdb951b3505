package commands

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/urfave/cli/v2"

	"github.com/drover-lb/drover/api"
	"github.com/drover-lb/drover/api/spec"
	"github.com/drover-lb/drover/api/spec/edit"
	"github.com/drover-lb/drover/cli/connect"
	"github.com/drover-lb/drover/cli/output"
	"github.com/drover-lb/drover/internal/cmdline"
	"github.com/drover-lb/drover/internal/quoting"
	"github.com/drover-lb/drover/ipvs"
)

// Options of edits, with the same letters as ipvsadm.
var (
	keyFlags = []cli.Flag{
		&cli.StringFlag{Name: "tcp-service", Aliases: []string{"t"}, Usage: "the TCP service at `ADDRESS:PORT`"},
		&cli.StringFlag{Name: "udp-service", Aliases: []string{"u"}, Usage: "the UDP service at `ADDRESS:PORT`"},
		&cli.StringFlag{Name: "sctp-service", Usage: "the SCTP service at `ADDRESS:PORT`"},
		&cli.StringFlag{Name: "fwmark-service", Aliases: []string{"f"}, Usage: "the service for firewall `MARK`"},
		&cli.BoolFlag{Name: "ipv6", Aliases: []string{"6"}, Usage: "with -f: match IPv6 packets"},
	}
	serviceFlags = []cli.Flag{
		&cli.StringFlag{Name: "name", Usage: "`NAME` of the service"},
		&cli.StringFlag{Name: "scheduler", Aliases: []string{"s"}, Usage: "`NAME` of the scheduler: " + strings.Join(spec.Schedulers, ", ") + " (default for a new service: wlc)"},
		&cli.StringFlag{Name: "sched-flags", Aliases: []string{"b"}, Usage: "`FLAGS` of the scheduler, such as sh-fallback,sh-port; none removes them"},
		&cmdline.OptionalFlag{StringFlag: &cli.StringFlag{Name: "persistent", Aliases: []string{"p"}, Usage: "keep clients on the same server for `TIME`, such as 600 (seconds) or 10m; 300 without a value; 0 disables persistence"}, Absent: "300"},
		&cli.StringFlag{Name: "netmask", Aliases: []string{"M"}, Usage: "with -p: treat all clients of a network as one; `MASK` or prefix length"},
		&cli.StringFlag{Name: "pe", Usage: "with -p: the persistence `ENGINE`, sip"},
		&cli.BoolFlag{Name: "ops", Aliases: []string{"o"}, Usage: "schedule each packet separately (UDP)"},
		&cli.StringFlag{Name: "pool", Usage: "use the members of `POOL` as real servers; none removes the pool"},
	}
	serverFlags = []cli.Flag{
		&cli.StringFlag{Name: "real-server", Aliases: []string{"r"}, Usage: "the real server `ADDRESS[:PORT]`, or its name"},
		&cli.StringFlag{Name: "weight", Aliases: []string{"w"}, Usage: "`WEIGHT` of the server, 0 to 65535"},
		&cli.BoolFlag{Name: "gatewaying", Aliases: []string{"g"}, Usage: "direct routing (default for a new server)"},
		&cli.BoolFlag{Name: "ipip", Aliases: []string{"i"}, Usage: "tunnelling"},
		&cli.BoolFlag{Name: "masquerading", Aliases: []string{"m"}, Usage: "network address translation"},
		&cli.StringFlag{Name: "tun-type", Usage: "with -i: tunnel `TYPE`: ipip, gue or gre"},
		&cli.StringFlag{Name: "tun-port", Usage: "with -i: the UDP `PORT` of a gue tunnel"},
		&cli.BoolFlag{Name: "tun-nocsum", Usage: "with -i: no checksum"},
		&cli.BoolFlag{Name: "tun-csum", Usage: "with -i: checksum"},
		&cli.BoolFlag{Name: "tun-remcsum", Usage: "with -i: remote checksum (gue)"},
		&cli.StringFlag{Name: "u-threshold", Aliases: []string{"x"}, Usage: "no new connections at `N` or more; 0: no limit"},
		&cli.StringFlag{Name: "l-threshold", Aliases: []string{"y"}, Usage: "after --u-threshold was reached: new connections again below `N`"},
	}
	drainFlags = []cli.Flag{
		&cli.DurationFlag{Name: "deadline", Usage: "end the drain after `TIME`, such as 90s; 0s: no limit (default: the service's setting)"},
		&cli.StringFlag{Name: "then", Usage: "`WHAT` to do after the drain: keep the server with weight 0, or remove it, which breaks remaining connections (default: the service's setting)"},
		&cli.DurationFlag{Name: "wait", Usage: "wait up to `TIME` until min_servers permits the drain, and for its end; otherwise exit status 1"},
	}
	editFlags = cmdline.Join(changeFlags, []cli.Flag{resultFlag})
	// serviceEditFlags are for commands with serviceFlags, in which -o means --ops.
	serviceEditFlags = cmdline.Join(changeFlags, []cli.Flag{longResultFlag})
	changeFlags      = []cli.Flag{
		cmdline.DirectorFlag, dryRunFlag, outageFlag, rejectionFlag,
		&cli.StringFlag{Name: "if-version", Usage: "fail unless `VERSION` is the current one"},
		&cli.StringFlag{Name: "message", Usage: "record `TEXT` in the history (default: the command)"},
	}
)

const editHelp = "Comments and layout of the specification are preserved. " +
	"Exit status 4: another change was made in the meantime, and the edit no longer applies."

const serviceArg = "SERVICE is a name, or an option of ipvsadm: -t, -u, --sctp-service or -f."

func serviceCommand() *cli.Command {
	vip := func(usage string) cli.Flag { return &cli.BoolFlag{Name: "vip", Usage: usage} }
	return &cli.Command{
		Name: "service", Aliases: []string{"svc"}, Usage: "add, edit, delete and list services, and shift clients between pools",
		Subcommands: []*cli.Command{
			{
				Name: "add", Usage: "add a service",
				UsageText: "drover service add -t|-u|--sctp-service ADDRESS:PORT | -f MARK [options] [NAME]",
				Description: "Add real servers with drover server add, or use the members of a pool with --pool. With -t, a recipe " +
					"also adds the UDP service of its protocol, if it has one. Other options take precedence over the recipe.\n\n" + editHelp,
				Flags:  cmdline.Join(keyFlags, serviceFlags, recipeFlags, []cli.Flag{vip("also add the address to the virtual IPs")}, serviceEditFlags),
				Action: connect.Action(0, 1, addService),
			},
			{
				Name: "edit", Usage: "change options of a service",
				UsageText:   "drover service edit [options] SERVICE",
				Description: "Unlike ipvsadm -E, it only changes the given options. " + serviceArg + "\n\n" + editHelp,
				Flags:       cmdline.Join(keyFlags, serviceFlags, []cli.Flag{vip("also add its address to the virtual IPs")}, serviceEditFlags),
				Action:      connect.Action(0, 1, editService),
			},
			shiftCommand(),
			{
				Name: "delete", Aliases: []string{"rm"}, Usage: "delete a service with its real servers",
				UsageText:   "drover service delete [options] SERVICE",
				Description: serviceArg + "\n\n" + editHelp,
				Flags:       cmdline.Join(keyFlags, []cli.Flag{vip("also delete its address from the virtual IPs, unless another service uses it")}, editFlags),
				Action:      connect.Action(0, 1, deleteService),
			},
			{
				Name: "list", Aliases: []string{"ls"}, Usage: "list services and real servers, with their state",
				UsageText:   "drover service list [--out] [-o FORMAT] [SERVICE...]",
				Description: listHelp,
				Flags:       []cli.Flag{cmdline.DirectorFlag, output.FormatFlag, &cli.BoolFlag{Name: "out", Usage: "only those that get no new connections"}},
				Action:      connect.BalancerAction(0, 1000, listServices),
			},
			{
				Name: "show", Usage: "print a service as it is in the specification",
				UsageText:   "drover service show [-o FORMAT] SERVICE",
				Description: serviceArg + "\n\nWith -o json or yaml, it prints the same as drover service list.",
				Flags:       cmdline.Join(keyFlags, []cli.Flag{cmdline.DirectorFlag, output.FormatFlag}),
				Action:      connect.Action(0, 1, showService),
			},
		},
	}
}

// keyOf reads -t, -u, --sctp-service and -f. It returns the zero key if none is given.
func keyOf(c *cli.Context) (k ipvs.Key, err error) {
	given := ""
	for _, f := range []struct {
		name     string
		protocol ipvs.Protocol
	}{{"tcp-service", ipvs.TCP}, {"udp-service", ipvs.UDP}, {"sctp-service", ipvs.SCTP}, {"fwmark-service", 0}} {
		if !c.IsSet(f.name) {
			continue
		}
		if given != "" {
			return k, cmdline.UsageErrorf(c, "--%s and --%s exclude each other", given, f.name)
		}
		given = f.name
		text := c.String(f.name)
		if f.protocol == 0 {
			mark, err := strconv.ParseUint(text, 10, 32)
			if err != nil || mark == 0 {
				return k, cmdline.UsageErrorf(c, "mark (%q) must be a number between 1 and 4294967295", text)
			}
			k.Family, k.FWMark = ipvs.IPv4, uint32(mark)
			if c.Bool("ipv6") {
				k.Family = ipvs.IPv6
			}
			continue
		}
		ap, err := netip.ParseAddrPort(text)
		if err != nil || ap.Addr().Zone() != "" {
			return k, cmdline.UsageErrorf(c, "%q is not an address with port, such as 192.0.2.10:80 or [2001:db8::10]:80", text)
		}
		k = ipvs.Key{Protocol: f.protocol, Addr: ap.Addr().Unmap(), Port: ap.Port()}
		k.Family = ipvs.FamilyOf(k.Addr)
	}
	if c.Bool("ipv6") && k.FWMark == 0 {
		return k, cmdline.UsageErrorf(c, "--ipv6 needs --fwmark-service")
	}
	return k, nil
}

// refOf reads the argument SERVICE. ok is false if there is none; rest are the remaining arguments.
func refOf(c *cli.Context, args []string, most int) (ref edit.Ref, ok bool, rest []string, err error) {
	k, err := keyOf(c)
	if err != nil {
		return ref, false, nil, err
	}
	if k != (ipvs.Key{}) {
		if len(args) >= most {
			return ref, false, nil, cmdline.UsageErrorf(c, "%q and %s both name a service", args[0], k)
		}
		return edit.Ref{Key: k}, true, args, nil
	}
	if len(args) == most {
		return edit.Ref{Name: args[0]}, true, args[1:], nil
	}
	return ref, false, args, nil
}

func oneService(c *cli.Context) (edit.Ref, error) {
	ref, ok, _, err := refOf(c, c.Args().Slice(), 1)
	if err == nil && !ok {
		err = cmdline.UsageErrorf(c, "SERVICE is missing")
	}
	return ref, err
}

// number reads a numeric option. ok is false if it is not given.
func number(c *cli.Context, name string, most uint64) (n uint32, ok bool, err error) {
	if !c.IsSet(name) {
		return 0, false, nil
	}
	v, err := strconv.ParseUint(c.String(name), 10, 32)
	if err != nil || v > most {
		return 0, false, cmdline.UsageErrorf(c, "--%s (%q) must be a number between 0 and %d", name, c.String(name), most)
	}
	return uint32(v), true, nil
}

// serviceOptions returns a function that applies the options of the command line to a service.
func serviceOptions(c *cli.Context) (func(*spec.Service) error, error) {
	var timeout uint32
	persist := c.IsSet("persistent")
	if persist {
		n, err := cmdline.WholeSeconds(c.String("persistent"))
		if most := uint64(spec.MaxPersistence / time.Second); err != nil || n > most {
			return nil, cmdline.UsageErrorf(c, "--persistent (%q) must be a number between 0 and %d, or a time such as 10m", c.String("persistent"), most)
		}
		timeout = uint32(n)
	}
	var set ipvs.Flags
	if c.IsSet("sched-flags") {
		for word := range strings.SplitSeq(c.String("sched-flags"), ",") {
			f, ok := spec.SchedulerFlag(word)
			if !ok && word != "none" {
				return nil, cmdline.UsageErrorf(c, "%q is not a scheduler flag: sh-fallback, sh-port, mh-fallback, mh-port, flag-1, flag-2, flag-3 or none", word)
			}
			set |= f
		}
	}
	if persist && timeout == 0 && (c.IsSet("netmask") || c.IsSet("pe")) {
		return nil, cmdline.UsageErrorf(c, "--netmask and --pe need persistence, which -p 0 disables")
	}
	return func(s *spec.Service) error {
		if c.IsSet("name") {
			s.Name = c.String("name")
		}
		if c.IsSet("scheduler") {
			s.Scheduler = c.String("scheduler")
		}
		if c.IsSet("sched-flags") {
			s.Flags = s.Flags&^(ipvs.Sched1|ipvs.Sched2|ipvs.Sched3) | set
		}
		if c.IsSet("ops") {
			s.Flags &^= ipvs.OnePacket
			if c.Bool("ops") {
				s.Flags |= ipvs.OnePacket
			}
		}
		switch {
		case persist && timeout == 0:
			s.Flags &^= ipvs.Persistent
			s.Timeout, s.Netmask, s.PE = 0, uint8(s.Family.Bits()), ""
		case persist:
			s.Flags |= ipvs.Persistent
			s.Timeout = timeout
		}
		if (c.IsSet("netmask") || c.IsSet("pe")) && s.Flags&ipvs.Persistent == 0 {
			return errors.New("--netmask and --pe need persistence: -p [SECONDS]")
		}
		if c.IsSet("netmask") {
			n, err := prefixLength(c.String("netmask"), s.Family)
			if err != nil {
				return err
			}
			s.Netmask = n
		}
		if c.IsSet("pe") {
			s.PE = c.String("pe")
		}
		if c.IsSet("pool") {
			s.SetShares([]spec.Share{{Pool: c.String("pool"), Percent: 100}})
			if s.Pool == "none" {
				s.Pool, s.Members = "", nil
			}
		}
		return nil
	}, nil
}

// prefixLength reads a netmask in the formats of ipvsadm: 255.255.255.0, or a prefix length.
func prefixLength(text string, family ipvs.Family) (uint8, error) {
	if a, err := netip.ParseAddr(text); err == nil && a.Is4() && family == ipvs.IPv4 {
		for n := 1; n <= 32; n++ {
			if p, _ := netip.AddrFrom4([4]byte{255, 255, 255, 255}).Prefix(n); p.Addr() == a {
				return uint8(n), nil
			}
		}
	}
	if n, err := strconv.ParseUint(strings.TrimPrefix(text, "/"), 10, 8); err == nil && n >= 1 && int(n) <= family.Bits() {
		return uint8(n), nil
	}
	if family == ipvs.IPv6 {
		return 0, fmt.Errorf("netmask (%q) must be a prefix length between 1 and 128", text)
	}
	return 0, fmt.Errorf("netmask (%q) must be a mask such as 255.255.255.0, or a prefix length between 1 and 32", text)
}

func addService(ctx context.Context, c *cli.Context, d *api.Client) error {
	k, err := keyOf(c)
	if err != nil {
		return err
	}
	if k == (ipvs.Key{}) {
		return cmdline.UsageErrorf(c, "one of --tcp-service, --udp-service, --sctp-service and --fwmark-service is required")
	}
	if c.NArg() == 1 && c.IsSet("name") {
		return cmdline.UsageErrorf(c, "%q and --name both name the service", c.Args().First())
	}
	options, err := serviceOptions(c)
	if err != nil {
		return err
	}
	s := spec.Service{Name: c.Args().First(), Service: ipvs.Service{Key: k, Scheduler: "wlc", Netmask: uint8(k.Family.Bits())}}
	added, err := newServices(ctx, c, d, s, options)
	if err != nil {
		return err
	}
	var list []edit.Change
	for _, svc := range added {
		list = append(list, edit.AddService(svc))
	}
	if c.Bool("vip") {
		if !k.Addr.IsValid() {
			return cmdline.UsageErrorf(c, "--vip needs a service with an address")
		}
		list = append(list, edit.AddVIP(netip.PrefixFrom(k.Addr, k.Addr.BitLen())))
	}
	stray := false // the change itself warns about it
	list = append(list, func(s *spec.Spec) error {
		stray = k.Addr.IsValid() && len(s.VIPs) > 0 && !slices.ContainsFunc(s.VIPs, func(v spec.VIP) bool { return v.Prefix.Addr() == k.Addr })
		return nil
	})
	if err := change(ctx, c, d, list...); err != nil || !stray {
		return err
	}
	how := fmt.Sprintf("drover service edit %s --vip", quoting.Shell(netip.AddrPortFrom(k.Addr, k.Port).String()))
	if c.Bool("dry-run") {
		how = "--vip"
	}
	fmt.Fprintf(c.App.ErrWriter, "note: %s adds %s to the VIPs\n", how, k.Addr)
	return nil
}

func editService(ctx context.Context, c *cli.Context, d *api.Client) error {
	ref, err := oneService(c)
	if err != nil {
		return err
	}
	options, err := serviceOptions(c)
	if err != nil {
		return err
	}
	vip := func(s *spec.Spec) error {
		svc, err := ref.Find(s)
		if err != nil || !c.Bool("vip") {
			return err
		}
		if !svc.VIP().IsValid() {
			return errors.New("--vip needs a service with an address")
		}
		return edit.AddVIP(netip.PrefixFrom(svc.VIP(), svc.VIP().BitLen()))(s)
	}
	return changeService(ctx, c, d, ref, vip, edit.EditService(ref, options))
}

func deleteService(ctx context.Context, c *cli.Context, d *api.Client) error {
	ref, err := oneService(c)
	if err != nil {
		return err
	}
	return change(ctx, c, d, func(s *spec.Spec) error {
		svc, err := ref.Find(s)
		if err != nil {
			return err
		}
		vip := svc.VIP()
		if err := edit.DeleteService(ref)(s); err != nil || !c.Bool("vip") {
			return err
		}
		for i := range s.Services {
			if s.Services[i].VIP() == vip {
				return nil
			}
		}
		return edit.DeleteVIP(vip)(s)
	})
}
