package doctor

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"

	"github.com/vishvananda/netlink/nl"
	"golang.org/x/sys/unix"
)

// readFirewall lists the rules with the programs of the firewalls that the kernel has loaded.
func readFirewall(ctx context.Context) (func(*Facts), error) {
	var out []Chain
	var errs []error
	foreign := false
	tables := func(is6 bool, variant, file string, programs ...string) {
		// file lists the tables of the legacy variant that are in use. It only exists if the module is loaded.
		if file != "" {
			if b, err := os.ReadFile(file); err != nil || len(b) == 0 {
				return
			}
		}
		text, err := firstOf(ctx, programs...)
		chains := parseIPTables(text, is6)
		for i := range chains {
			chains[i].Tool = iptables(chains[i].Tool, variant)
		}
		out, errs = append(out, chains...), append(errs, err)
		foreign = foreign || strings.Contains(text, "use 'nft' tool") // another program has created tables with the names that iptables uses
	}
	tables(false, "legacy", "/proc/net/ip_tables_names", "iptables-legacy-save", "iptables-save")
	tables(true, "legacy", "/proc/net/ip6_tables_names", "ip6tables-legacy-save", "ip6tables-save")
	ofIPTables, native, err := nftables()
	errs = append(errs, err)
	if _, err := exec.LookPath("iptables-nft-save"); ofIPTables && err == nil {
		// These tables are changed with iptables, and nft shows them only in part.
		tables(false, "nft", "", "iptables-nft-save")
		tables(true, "nft", "", "ip6tables-nft-save")
	} else if ofIPTables {
		native = true
	}
	if native || foreign {
		text, err := firstOf(ctx, "nft -j list ruleset")
		if err == nil {
			var chains []Chain
			chains, err = parseNFTables([]byte(text))
			out = append(out, chains...)
		}
		errs = append(errs, err)
	}
	err = errors.Join(errs...)
	return func(f *Facts) { f.Firewall, f.FirewallUnknown = out, err != nil }, err
}

// iptables returns the name of the program for a variant of iptables or ip6tables. The plain name can refer to either variant.
func iptables(name, variant string) string {
	path, err := exec.LookPath(name)
	if err == nil {
		path, err = filepath.EvalSymlinks(path)
	}
	if err == nil && strings.Contains(filepath.Base(path), variant) {
		return name
	}
	if _, err := exec.LookPath(name + "-" + variant); err == nil {
		return name + "-" + variant
	}
	return name
}

// firstOf runs the first of the commands that is installed, and returns its output.
func firstOf(ctx context.Context, commands ...string) (string, error) {
	for _, command := range commands {
		args := strings.Fields(command)
		path, err := exec.LookPath(args[0])
		if err != nil {
			continue
		}
		c := exec.CommandContext(ctx, path, args[1:]...)
		var stderr strings.Builder
		c.Stderr = &stderr
		b, err := c.Output()
		if err != nil {
			return "", fmt.Errorf("%s: %w: %s", command, err, strings.TrimSpace(stderr.String()))
		}
		return string(b), nil
	}
	program, _, _ := strings.Cut(commands[0], " ")
	return "", fmt.Errorf("rules exist, but the program %s that lists them is missing", program)
}

// nftables reports whether this network namespace has nftables tables with the names that iptables uses, and whether it has others.
func nftables() (ofIPTables, native bool, err error) {
	_, err = os.Stat("/proc/modules")
	modular, present := err == nil, inKernel("nf_tables")
	if modular && !present { // the query would load the module
		return false, false, nil
	}
	r := nl.NewNetlinkRequest(unix.NFNL_SUBSYS_NFTABLES<<8|unix.NFT_MSG_GETTABLE, unix.NLM_F_DUMP)
	r.AddData(&nl.Nfgenmsg{NfgenFamily: unix.AF_UNSPEC, Version: nl.NFNETLINK_V0})
	list, err := r.Execute(unix.NETLINK_NETFILTER, 0)
	if !present && (errors.Is(err, unix.EINVAL) || errors.Is(err, unix.EPROTONOSUPPORT)) { // built without nftables, or without nfnetlink
		return false, false, nil
	}
	if err != nil {
		return false, false, fmt.Errorf("the tables of nftables: %w", err)
	}
	for _, m := range list {
		if len(m) < nl.SizeofNfgenmsg {
			continue
		}
		attrs, err := nl.ParseRouteAttr(m[nl.SizeofNfgenmsg:])
		if err != nil {
			return false, false, fmt.Errorf("the tables of nftables: %w", err)
		}
		for _, a := range attrs {
			if a.Attr.Type != unix.NFTA_TABLE_NAME {
				continue
			}
			_, known := priorities[unix.ByteSliceToString(a.Value)]
			switch family := m[0]; {
			case known && (family == unix.NFPROTO_IPV4 || family == unix.NFPROTO_IPV6):
				ofIPTables = true
			case family == unix.NFPROTO_IPV4, family == unix.NFPROTO_IPV6, family == unix.NFPROTO_INET:
				native = true
			}
		}
	}
	return ofIPTables, native, nil
}
