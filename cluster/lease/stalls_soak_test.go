//go:build soak

package lease

import (
	"bufio"
	"cmp"
	"context"
	"fmt"
	"math/rand/v2"
	"net"
	"os"
	"os/exec"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/drover-lb/drover/cluster/election"
)

// Each node of the test is a process: this test binary, with its name and the ports of all nodes in the environment.
const nodeEnv = "DROVER_TEST_LEASE_NODE"

func TestMain(m *testing.M) {
	if v := os.Getenv(nodeEnv); v != "" {
		if err := runNode(strings.Fields(v)); err != nil {
			fmt.Fprintln(os.Stderr, err)
			os.Exit(1)
		}
		return
	}
	os.Exit(m.Run())
}

// runNode takes part in the election until its standard input ends. It prints when it becomes active, and the end of its lease.
func runNode(args []string) error {
	self, dir, longest := args[0], args[1], args[2]
	most, err := time.ParseDuration(longest)
	if err != nil {
		return err
	}
	addrs := make(map[string]*net.UDPAddr)
	names := make(map[string]string)
	var voters []string
	for _, a := range args[3:] {
		name, port, _ := strings.Cut(a, "=")
		n, err := strconv.Atoi(port)
		if err != nil {
			return err
		}
		addrs[name] = &net.UDPAddr{IP: net.IPv4(127, 0, 0, 1), Port: n}
		names[addrs[name].String()] = name
		voters = append(voters, name)
	}
	conn, err := net.ListenUDP("udp4", addrs[self])
	if err != nil {
		return err
	}
	notes, err := OpenNotes(dir, self)
	if err != nil {
		return err
	}
	ctx, stop := context.WithCancel(context.Background())
	defer stop()
	k, err := New(Options{
		Config: election.Config{Self: self, Candidate: self[0] == 'd', Voters: voters, Candidates: voters[:2], Groups: []string{"g"}, Lease: 350 * time.Millisecond,
			PreemptDelay: -1, Incarnation: rand.Uint64() | 1, Seed: rand.Uint64(), Epoch: uint64(time.Now().UnixMilli()), Longest: most},
		Notes: notes,
		Send:  func(to string, b []byte) { _, _ = conn.WriteToUDP(b, addrs[to]) },
	})
	if err != nil {
		return err
	}
	go func() {
		b := make([]byte, 2048)
		for {
			n, from, err := conn.ReadFromUDP(b)
			if err != nil {
				return
			}
			k.Deliver(names[from.String()], b[:n])
		}
	}()
	go func() {
		if self[0] == 'd' {
			_ = k.SetEligible(ctx, "g", true, "")
		}
		_, _ = bufio.NewReader(os.Stdin).ReadByte()
		stop()
	}()
	return k.Run(ctx, printer{self: self, yield: func() { _ = k.Yielded(ctx, "g") }})
}

// printer prints the decisions of a node for the test, and yields at once.
type printer struct {
	Unobserved
	self  string
	yield func()
}

func (p printer) Role(r election.RoleChange) {
	fmt.Println(p.self, int64(Now()), r.Role, int64(r.Until), r.Why)
	if r.Role == election.Yielding {
		go p.yield()
	}
}

func (p printer) Extended(_ string, until time.Duration) {
	fmt.Println(p.self, int64(Now()), "extended", int64(until))
}

func (p printer) Event(e election.Event) { fmt.Println(p.self, int64(Now()), "event", e.Lease, e.Why) }

// held is a period during which a node held the group.
type held struct {
	who      string
	from, to time.Duration
}

// Real processes are suspended at random, on an idle or a busy machine. Only one of them holds the group at a time, and the active node
// changes only a few times.
//
//test:soak-election
func TestStalledProcesses(t *testing.T) {
	for _, test := range []struct {
		name    string
		busy    int // busy loops per CPU, in addition to the nodes
		stalls  bool
		longest time.Duration
	}{
		{"busy", 4, false, 0}, {"busy, leases of one length", 4, false, election.MinLease},
		{"stalls", 0, true, 0}, {"stalls, leases of one length", 0, true, election.MinLease},
	} {
		t.Run(test.name, func(t *testing.T) {
			const long = time.Minute
			var args []string
			for _, name := range []string{"d1", "d2", "w"} {
				c, err := net.ListenPacket("udp4", "127.0.0.1:0")
				if err != nil {
					t.Fatal(err)
				}
				args = append(args, fmt.Sprintf("%s=%d", name, c.LocalAddr().(*net.UDPAddr).Port))
				c.Close()
			}
			ctx, cancel := context.WithTimeout(t.Context(), 2*long)
			defer cancel()
			for range test.busy * runtime.NumCPU() {
				c := exec.CommandContext(ctx, "sh", "-c", "while :; do :; done")
				if err := c.Start(); err != nil {
					t.Fatal(err)
				}
				defer func() { _ = c.Process.Kill(); _ = c.Wait() }()
			}
			dir := t.TempDir()
			lines := make(chan string, 1024)
			ends := make(chan error, 3)
			var nodes []*exec.Cmd
			var inputs []interface{ Close() error }
			for _, a := range args {
				name, _, _ := strings.Cut(a, "=")
				c := exec.CommandContext(ctx, os.Args[0])
				c.Env = append(os.Environ(), fmt.Sprintf("%s=%s %s %s %s", nodeEnv, name, dir, test.longest, strings.Join(args, " ")))
				c.Stderr = os.Stderr
				in, err := c.StdinPipe()
				if err != nil {
					t.Fatal(err)
				}
				out, err := c.StdoutPipe()
				if err != nil {
					t.Fatal(err)
				}
				if err := c.Start(); err != nil {
					t.Fatal(err)
				}
				nodes, inputs = append(nodes, c), append(inputs, in)
				go func() {
					for s := bufio.NewScanner(out); s.Scan(); {
						lines <- s.Text()
					}
					ends <- c.Wait()
				}()
			}
			go func() {
				end := time.After(long)
				for {
					select {
					case <-end:
						for _, in := range inputs {
							in.Close()
						}
						return
					case <-time.After(time.Duration(rand.ExpFloat64() * float64(4*time.Second))):
						if c := nodes[rand.IntN(2)]; test.stalls {
							_ = c.Process.Signal(syscall.SIGSTOP)
							time.Sleep(100*time.Millisecond + rand.N(1900*time.Millisecond))
							_ = c.Process.Signal(syscall.SIGCONT)
						}
					}
				}
			}()
			var all []held
			current := map[string]*held{}
			for left := len(nodes); left > 0; {
				select {
				case err := <-ends:
					if left--; err != nil {
						t.Error(err)
					}
				case line := <-lines:
					f := strings.SplitN(line, " ", 5)
					at, until := time.Duration(number(t, f[1])), time.Duration(0)
					if f[2] != "event" {
						until = time.Duration(number(t, f[3]))
					}
					if f[2] != "extended" {
						t.Log(at.Round(time.Millisecond), line)
					}
					switch f[2] {
					case "extended":
						if h := current[f[0]]; h != nil {
							h.to = until
						}
					case "active":
						current[f[0]] = &held{f[0], at, until}
					case "standby":
						if h := current[f[0]]; h != nil {
							h.to = min(h.to, at)
							all = append(all, *h)
							delete(current, f[0])
						}
					}
				}
			}
			for _, h := range current {
				all = append(all, *h)
			}
			slices.SortFunc(all, func(a, b held) int { return cmp.Compare(a.from, b.from) })
			var unserved time.Duration
			for i := 1; i < len(all); i++ {
				gap := all[i].from - all[i-1].to
				if gap < 0 {
					t.Errorf("%s and %s had the group at the same time, for %v", all[i-1].who, all[i].who, -gap)
				}
				unserved += gap
			}
			t.Logf("%s: %d changes, none active for %v", test.name, len(all)-1, unserved.Round(time.Millisecond))
			if test.longest == 0 && len(all) > 6 {
				t.Errorf("the group changed hands %d times without a fault", len(all)-1)
			}
		})
	}
}

func number(t *testing.T, s string) int64 {
	t.Helper()
	n, err := strconv.ParseInt(s, 10, 64)
	if err != nil {
		t.Fatal(err)
	}
	return n
}
