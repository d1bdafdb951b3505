//go:build bench && kernel

package handshake

import (
	"bytes"
	"cmp"
	"errors"
	"log/slog"
	"net/netip"
	"os"
	"os/exec"
	"regexp"
	"slices"
	"strconv"
	"testing"
	"time"
	"unsafe"

	"golang.org/x/sys/unix"

	"github.com/drover-lb/drover/api/healthcheck/dnat"
	"github.com/drover-lb/drover/controller/fence"
)

const batch = 200

// sendBatch sends frames from an index on in one system call, whose cost would otherwise dominate. It returns the time for each.
func (c *cable) sendBatch(frames [][]byte, first int) time.Duration {
	var messages [batch]struct {
		unix.Msghdr
		sent uint32
	}
	to := unix.RawSockaddrLinklayer{Family: unix.AF_PACKET, Ifindex: int32(c.to.Ifindex)}
	for i := range messages {
		frame, m := frames[(first+i)%len(frames)], &messages[i]
		m.Name, m.Namelen, m.Iov = (*byte)(unsafe.Pointer(&to)), unix.SizeofSockaddrLinklayer, &unix.Iovec{Base: &frame[0]}
		m.Iov.SetLen(len(frame))
		m.SetIovlen(1)
	}
	start := time.Now()
	if n, _, err := unix.Syscall6(unix.SYS_SENDMMSG, uintptr(c.fd), uintptr(unsafe.Pointer(&messages)), batch, 0, 0, 0); n != batch {
		c.t.Fatalf("sent %d frames: %v", n, err)
	}
	return time.Since(start) / batch
}

func shell(t *testing.T, script string) string {
	out, err := exec.Command("sh", "-ec", script).CombinedOutput()
	if err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	return string(out)
}

// forward makes the namespace forward the packets for vip4 to a link that discards them, and returns a function that counts those. A
// kernel without IPVS routes them instead.
func forward(t *testing.T) (method string, forwarded func() string) {
	shell(t, `ip address add 10.0.0.5/24 dev eth0; ip route add default via 10.0.0.1
		ip link add out up type veth peer sink; ip link set sink up; ip address add 10.1.0.5/24 dev out
		ip neigh add 10.1.0.11 lladdr 2:0:0:0:0:11 dev out; sysctl -qew net.ipv6.conf.out.disable_ipv6=1
		tc qdisc add dev out root pfifo limit 0`)
	forwarded = func() string {
		return regexp.MustCompile(`dropped (\d+)`).FindStringSubmatch(shell(t, "tc -s qdisc show dev out"))[1]
	}
	if exec.Command("ipvsadm", "-A", "-t", vip4.String(), "-s", "rr").Run() != nil {
		shell(t, "sysctl -qw net.ipv4.ip_forward=1; ip route add 10.0.0.100 via 10.1.0.11")
		return "routing", forwarded
	}
	shell(t, "ip address add 10.0.0.100/32 dev eth0; ipvsadm -a -t 10.0.0.100:80 -r 10.1.0.11 -g")
	return "IPVS", forwarded
}

// openOtherFilters attaches the fence and the filter of checks, as on the active director of a cluster.
func openOtherFilters(t *testing.T) (remove func()) {
	f, err := fence.Open(fence.Options{})
	must(t, err)
	must(t, f.Set([]string{"eth0"}, map[netip.Addr]string{vip4.Addr(): "default"}))
	must(t, f.Extend("default", fence.Now()+time.Hour))
	checks, err := dnat.Open(1<<20, slog.New(slog.DiscardHandler))
	must(t, err)
	_, err = checks.Through(vip4.Addr(), netip.MustParseAddr("10.1.0.11"))
	must(t, err)
	return func() { must(t, errors.Join(checks.Close(), f.Close())) }
}

// TestForwardingCost compares the time for forwarding a packet with and without filters, while a tenth of the connections are sampled.
// The packet socket for echoes only listens for a moment in each round. The test takes the fastest of several short batches, and the
// median of many such pairs, so that other work on the machine has little effect.
//
//test:bench-watching
func TestForwardingCost(t *testing.T) {
	t.Run("watcher", func(t *testing.T) { measureForwarding(t, func(*testing.T) func() { return func() {} }) })
	t.Run("all filters", func(t *testing.T) { measureForwarding(t, openOtherFilters) })
}

func measureForwarding(t *testing.T, openOthers func(*testing.T) (remove func())) {
	// Distribution kernels compile BPF programs. User-mode Linux can only interpret them.
	programs := "compiled"
	if cpu, _ := os.ReadFile("/proc/cpuinfo"); bytes.Contains(cpu, []byte("User Mode Linux")) {
		programs = "interpreted"
	}
	c := newCable(t)
	method, forwarded := forward(t)
	const flows = 1000
	frames := make([][]byte, flows)
	client := func(i int) netip.AddrPort { return netip.AddrPortFrom(client4.Addr(), uint16(32768+28*i)) }
	for i := range frames {
		c.send(c.frame(client(i), vip4, flagSYN, 0))
		frames[i] = c.frame(client(i), vip4, flagACK, 1)
	}
	fastest := func() time.Duration {
		best := time.Hour
		for n := range 25 {
			best = min(best, c.sendBatch(frames, n*batch))
		}
		return best
	}
	type pair struct{ without, with time.Duration }
	added := func(p pair) float64 { return 100 * float64(p.with-p.without) / float64(p.without) }
	pairs := make([]pair, 41)
	for n := range pairs {
		pairs[n].without = fastest()
		w, removeOthers := openWatcher(t), openOthers(t)
		for i := range flows / 10 {
			c.send(c.frame(client(10*i), vip4, flagSYN, 0))
		}
		pairs[n].with = fastest()
		w.Close()
		removeOthers()
	}
	if got, want := forwarded(), strconv.Itoa(flows+len(pairs)*(2*25*batch+flows/10)); got != want {
		t.Fatalf("%s packets were forwarded, want %s", got, want)
	}
	slices.SortFunc(pairs, func(a, b pair) int { return cmp.Compare(added(a), added(b)) })
	median := pairs[len(pairs)/2]
	t.Logf("%s, %s: %s per packet without filters, %s with them: %+.1f%%", method, programs, median.without, median.with, added(median))
}
