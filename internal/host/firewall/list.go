package firewall

import (
	"cmp"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strings"

	"github.com/vishvananda/netlink/nl"
	"golang.org/x/sys/unix"

	"github.com/drover-lb/drover/internal/host/kmod"
	"github.com/drover-lb/drover/internal/host/sockdiag"
)

// These files list the tables of the legacy variant of iptables that are in use. They only exist if the module is loaded.
const (
	legacyTables4 = "/proc/net/ip_tables_names"
	legacyTables6 = "/proc/net/ip6_tables_names"
)

func hasLegacyTables(file string) bool {
	b, _ := os.ReadFile(file)
	return len(b) > 0
}

// List lists the rules with the programs of the firewalls that the kernel has loaded.
func (s *Ruleset) List(ctx context.Context) error {
	var errs []error
	tables := func(family, variant string, programs ...string) {
		parse := func(r io.Reader) error { return s.ReadIPTables(r, iptables(family+"tables", variant), family) }
		errs = append(errs, s.runFirst(ctx, parse, programs...))
	}
	if hasLegacyTables(legacyTables4) {
		tables("ip", "legacy", "iptables-legacy-save", "iptables-save")
	}
	if hasLegacyTables(legacyTables6) {
		tables("ip6", "legacy", "ip6tables-legacy-save", "ip6tables-save")
	}
	ofIPTables, native, err := nftables()
	errs = append(errs, err)
	if _, err := exec.LookPath("iptables-nft-save"); ofIPTables && err == nil {
		// These tables are changed with iptables, and nft shows them only in part.
		tables("ip", "nft", "iptables-nft-save")
		tables("ip6", "nft", "ip6tables-nft-save")
	} else if ofIPTables {
		native = true
	}
	if native || s.foreign {
		errs = append(errs, s.runFirst(ctx, s.ReadNFTables, "nft -j list ruleset"))
	}
	return errors.Join(errs...)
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

// runFirst runs the first of the commands that is installed, and passes its output to parse. After an error, it adds no chains.
func (s *Ruleset) runFirst(ctx context.Context, parse func(io.Reader) error, commands ...string) error {
	for _, command := range commands {
		args := strings.Fields(command)
		path, err := exec.LookPath(args[0])
		if err != nil {
			continue
		}
		c := exec.CommandContext(ctx, path, args[1:]...)
		var stderr strings.Builder
		c.Stderr = &stderr
		output, err := c.StdoutPipe()
		if err == nil {
			err = c.Start()
		}
		complete := len(s.Chains)
		if err == nil {
			err = parse(io.TeeReader(output, s))
			_, _ = io.Copy(s, output) // otherwise the program could not end
			err = cmp.Or(c.Wait(), err)
		}
		if err != nil {
			s.Chains, s.index = s.Chains[:complete], nil
			return fmt.Errorf("%s: %w: %s", command, err, strings.TrimSpace(stderr.String()))
		}
		return nil
	}
	program, _, _ := strings.Cut(commands[0], " ")
	return fmt.Errorf("rules exist, but the program %s that lists them is missing", program)
}

// askNFTables sends a request to nftables. There is no reply if the kernel has not loaded it.
func askNFTables(command, flags int) ([][]byte, error) {
	if kmod.Unloaded("nf_tables") { // the query would load the module
		return nil, nil
	}
	r := nl.NewNetlinkRequest(unix.NFNL_SUBSYS_NFTABLES<<8|command, flags)
	r.AddData(&nl.Nfgenmsg{NfgenFamily: unix.AF_UNSPEC, Version: nl.NFNETLINK_V0})
	list, err := r.Execute(unix.NETLINK_NETFILTER, 0)
	unsupported := errors.Is(err, unix.EINVAL) || errors.Is(err, unix.EPROTONOSUPPORT) // built without nftables, or without nfnetlink
	if unsupported && !kmod.Present("nf_tables") {
		return nil, nil
	}
	return list, err
}

// nftables reports whether this network namespace has nftables tables with the names that iptables uses, and whether it has others.
func nftables() (ofIPTables, native bool, err error) {
	list, err := askNFTables(unix.NFT_MSG_GETTABLE, unix.NLM_F_DUMP)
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

// Generation returns a number that changes with the rules. The legacy variant of iptables has none.
func Generation() (generation uint32, known bool) {
	if hasLegacyTables(legacyTables4) || hasLegacyTables(legacyTables6) {
		return 0, false
	}
	list, err := askNFTables(unix.NFT_MSG_GETGEN, 0)
	if len(list) == 0 {
		return 0, err == nil
	}
	id := sockdiag.Attribute(list[0][nl.SizeofNfgenmsg:], unix.NFTA_GEN_ID)
	if len(id) != 4 {
		return 0, false
	}
	return binary.BigEndian.Uint32(id), true
}
