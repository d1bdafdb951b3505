package main

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"os"
	"os/exec"
	"strings"

	"golang.org/x/sys/unix"
)

// hostTable is a large table of the kernel that has nothing to do with Drover.
type hostTable struct {
	name, title string
	fill        func(context.Context) error // fills it in the current network namespace, at least until the context ends
}

const tableEntries = 100_000

var hostTables = []hostTable{
	{"routes", "a million routes", batch("ip -batch -", "route add default via 10.0.0.4", 1_000_000, "route add %[1]s via 10.0.0.4")},
	{"neighbours", "100,000 neighbours", batch("ip -batch -", "", tableEntries, "neigh add %[1]s lladdr 02:01:00:00:00:01 dev eth0")},
	{"sockets", "100,000 sockets", openSockets},
	{"rules", "100,000 firewall rules", batch("nft -f -", "table ip t { chain c { type filter hook forward priority 0; }; }",
		tableEntries, "add rule ip t c ip saddr %[1]s drop")},
	{"tracked", "100,000 tracked connections", trackConnections},
	// Without ARP, like the ports of a bridge. Otherwise the agent would spend the first minutes testing each of them.
	{"interfaces", "5,000 interfaces", batch("ip -batch -", "", 2500,
		"link add a%[2]d up arp off type veth peer name b%[2]d\nlink set b%[2]d up arp off")},
}

func nthAddress(network byte, i int) [4]byte {
	return [4]byte{network, byte(64 + i>>16), byte(i >> 8), byte(i)}
}

// batch returns a function that passes a first line and n further ones to a command. Their format gets an address and a number.
func batch(command, first string, n int, format string) func(context.Context) error {
	return func(ctx context.Context) error {
		input, argv := []byte(first+"\n"), strings.Fields(command)
		for i := range n {
			input = fmt.Appendf(input, format+"\n", netip.AddrFrom4(nthAddress(100, i)), i)
		}
		cmd := exec.CommandContext(ctx, argv[0], argv[1:]...)
		cmd.Stdin = bytes.NewReader(input)
		if out, err := cmd.CombinedOutput(); err != nil {
			return fmt.Errorf("%s: %w: %.500s", command, err, out)
		}
		return nil
	}
}

// openSockets opens UDP sockets. Other processes hold them, because the limit of file descriptors may be lower.
func openSockets(ctx context.Context) error {
	const perProcess = 2000
	for first := 0; first < tableEntries; first += perProcess {
		holder := exec.CommandContext(ctx, "sleep", fmt.Sprint(hostTimeout.Seconds()))
		var err error
		for i := first; i < first+perProcess && err == nil; i++ {
			var fd int
			fd, err = unix.Socket(unix.AF_INET, unix.SOCK_DGRAM|unix.SOCK_CLOEXEC, 0)
			if err == nil {
				holder.ExtraFiles = append(holder.ExtraFiles, os.NewFile(uintptr(fd), "socket"))
				err = unix.Bind(fd, &unix.SockaddrInet4{Addr: nthAddress(127, i), Port: 10000 + i%20000})
			}
		}
		if err == nil {
			err = holder.Start()
		}
		for _, f := range holder.ExtraFiles {
			_ = f.Close()
		}
		if err != nil {
			return err
		}
		go func() { _ = holder.Wait() }() // it is killed
	}
	return nil
}

// trackConnections sends datagrams to many loopback addresses.
func trackConnections(ctx context.Context) error {
	const rules = "table ip t { chain c { type filter hook output priority 0; ct state new accept; }; }"
	err := errors.Join(batch("nft -f -", rules, 0, "")(ctx),
		os.WriteFile("/proc/sys/net/netfilter/nf_conntrack_udp_timeout", []byte("3600"), 0))
	if err != nil {
		return err
	}
	conn, err := net.ListenUDP("udp4", nil)
	if err != nil {
		return err
	}
	defer conn.Close()
	for i := 0; i < tableEntries && err == nil; i++ {
		_, err = conn.WriteToUDPAddrPort(nil, netip.AddrPortFrom(netip.AddrFrom4(nthAddress(127, i)), 9))
	}
	return err
}
