//go:build soak && kernel

//test:soak-direct-return

package directtest

import (
	"crypto/x509"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"io"
	"net/netip"
	"os"
	"os/exec"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/drover-lb/drover/internal/testutil/certtest"
	"github.com/drover-lb/drover/internal/testutil/daemontest"
	"github.com/drover-lb/drover/internal/testutil/filetest"
	"github.com/drover-lb/drover/lab/topology"
)

var (
	connections = flag.Int("connections", 10_000, "the number of spliced connections with loss and reordering")
	clients     = flag.Int("clients", 24, "the number of concurrent connections")
)

// run runs the steps of a test on one site. Each must leave no connection open.
func run(t *testing.T, steps ...step) {
	s := newSite(t)
	for _, x := range steps {
		t.Run(x.name, func(sub *testing.T) {
			defer func() { s.t = t }()
			s.t = sub
			defer func() {
				if sub.Failed() {
					sub.Log(s.counts())
					for _, h := range append(distributors, servers...) {
						sub.Log(h, s.on(h, "ss -Htnie '( sport 7000 or dport 7000 )'; nstat -as 'TcpExtTCP*ACK*' TcpEstabResets TcpOutRsts"))
					}
				}
			}()
			x.run(s)
			s.awaitOpen(0)
			s.until("the servers have no connections", func() bool { return s.serverConnections.Load() == 0 })
		})
	}
}

type step struct {
	name string
	run  func(*site)
}

func (s *site) restart(name string, signal syscall.Signal) {
	s.processes[name].Stop(signal)
	s.start(name)
}

func TestFeatures(t *testing.T) {
	run(t,
		step{"nginx and curl", (*site).testNginx},
		step{"access log", (*site).testAccessLog},
		step{"reasons", (*site).testReasons},
		step{"client without timestamps", (*site).testWithoutTimestamps},
		step{"leastconn and drains", (*site).testBalancing},
		step{"limit per client", (*site).testLimit},
		step{"idle timeout", (*site).testTimeout},
		step{"close_when_down", (*site).testCloseWhenDown},
		step{"restarts", (*site).testRestarts},
		step{"drain and handover on the directors", (*site).testDirectorDrain},
		step{"failover", (*site).testFailover},
	)
}

func TestPaths(t *testing.T) {
	run(t,
		step{"director on a server's host", (*site).testShortcut},
		step{"reused ports", (*site).testPortReuse},
		step{"MTUs", (*site).testMTUs},
		step{"lost replies", (*site).testLostReplies},
	)
}

// testMTUs checks that only a configured MTU prevents a splice, and not the one that a server has learned for another client.
func (s *site) testMTUs() {
	s.on("router", "ip route replace 192.0.2.2 dev eth1 mtu lock 1300; ip route replace fd01::2 dev eth1 mtu lock 1300")
	list := s.hold(8, "v4", "v4", "v4", "v4", "v6", "v6", "v6", "v6")
	s.use("with a smaller MTU", list)
	closeAll(list)
	s.on("router", "ip route del 192.0.2.2; ip route del fd01::2")
	s.on("client", "ip route flush cache; ip -6 route flush cache")
	time.Sleep(2 * time.Second) // the agents cache routes
	s.awaitSplicing()
	if sum, _ := s.counts(); sum.Relayed["mtu"] > 0 {
		s.t.Errorf("relayed: %v", sum.Relayed)
	}
	for _, h := range servers {
		s.on(h, "ip route change 10.0.0.0/24 dev eth0 mtu 1400")
		defer s.on(h, "ip route change 10.0.0.0/24 dev eth0")
	}
	s.expectRelayed("mtu", "v4", vip4)
}

// testShortcut has s1 pass the packets for the VIP to l1, as a director would. Its filter takes the spliced packets first.
func (s *site) testShortcut() {
	s.on("s1", "sysctl -qw net.ipv4.ip_forward=1 net.ipv4.conf.all.send_redirects=0 net.ipv4.conf.eth0.send_redirects=0; "+
		"ip route add 10.0.0.100 via 10.0.0.11")
	s.on("router", "ip route add 10.0.0.100 via 10.0.0.21")
	defer s.on("router", "ip route del 10.0.0.100")
	var list []*conn
	for len(onServer(list, "s1")) == 0 {
		list = append(list, s.hold(1, "v4")...)
	}
	for range 20 { // for longer than the agents wait for a client's first acknowledgement
		s.use("through s1", list)
		time.Sleep(time.Second)
	}
	closeAll(list)
	s.awaitOpen(0) // the real director does not know these connections
}

// testLostReplies has clients that send a FIN, as they do when they give up.
func (s *site) testLostReplies() {
	for _, h := range servers {
		s.on(h, "ip neighbour add 10.0.0.99 lladdr 02:00:00:00:00:99 dev eth0; ip route add 192.0.2.2 via 10.0.0.99")
	}
	var list []*conn
	for range 24 {
		c, err := s.dial(vip4, "v4", patience)
		s.must(err)
		list = append(list, c)
		time.Sleep(100 * time.Millisecond) // an early FIN would prevent the splice
		s.must(c.CloseWrite())
	}
	defer closeAll(list)
	s.awaitOpen(0)
	before, _ := s.counts()
	s.until("the verdict of the directors has the problem", func() bool {
		return strings.Contains(s.on("d1", "$drover status || true"), "do not reach clients behind 10.0.0.99")
	})
	for range 4 {
		c, err := s.open("v4", patience)
		s.must(err)
		s.use("after the replies were lost", []*conn{c})
		c.Close()
	}
	if sum, _ := s.counts(); sum.Relayed["replies_lost"]-before.Relayed["replies_lost"] != 4 {
		s.t.Errorf("relayed: %v", sum.Relayed)
	}
	lost := func() int { return strings.Count(s.on("l1", "cat $dir/l?.log"), "replies_lost") }
	s.until("the lost connections are logged", func() bool { return lost() > 0 })
	if n := lost(); n > 3*len(servers) {
		s.t.Errorf("%d connections are logged as lost", n)
	}
	if status := s.on("l1", "$drover status || true"); !strings.Contains(status, "direct replies are lost") {
		s.t.Errorf("the verdict of the distributor lacks the problem:\n%s", status)
	}
}

func (s *site) received(hosts ...string) (sum int) {
	for _, h := range hosts {
		n, err := strconv.Atoi(strings.TrimSpace(s.on(h, "cat /sys/class/net/eth0/statistics/rx_bytes")))
		s.must(err)
		sum += n
	}
	return sum
}

func (s *site) testNginx() {
	c := certtest.New(s.t, &x509.Certificate{DNSNames: []string{"nginx4.test", "nginx6.test"}}, nil)
	certtest.Write(s.t, &c, s.dir+"/site.crt", s.dir+"/site.key")
	s.write("file", string(pattern))
	conf := s.write("nginx.conf", "daemon off; master_process off; pid nginx.pid; events {} http { access_log off; server { "+
		"listen [::]:8443 ssl ipv6only=off; ssl_certificate site.crt; ssl_certificate_key site.key; root .; } }")
	daemontest.Start(s.t, exec.Command("nginx", "-e", "stderr", "-p", s.dir, "-c", conf), s.world.Machine("s1").Start)
	s.until("nginx listens", func() bool { return s.on("s1", "ss -Hltn sport 8443") != "" })
	download := func(pool string, vip netip.AddrPort) (relayed int) {
		s.until("a download is spliced", func() bool {
			before, bytes := s.direct(pool), s.received(distributors...)
			s.on("client", fmt.Sprintf("curl -sSk --noproxy '*' -m 50 --connect-to ::%s https://%s.test/file | cmp - $dir/file", vip, pool))
			relayed = s.received(distributors...) - bytes
			return s.direct(pool) > before
		})
		return relayed
	}
	for _, path := range []string{"", "mtu lock 1300"} {
		s.on("router", "ip route replace 192.0.2.2 dev eth1 "+path+"; ip route replace fd01::2 dev eth1 "+path)
		for pool, vip := range map[string]netip.AddrPort{"nginx4": vip4, "nginx6": vip6} {
			n := download(pool, vip)
			s.t.Logf("%s %s: the distributors have received %d bytes during a download of %d", pool, path, n, len(pattern))
			if n > len(pattern)/10 {
				s.t.Error("that is more than the client's acknowledgements")
			}
		}
	}
	if cached := s.on("s1", "ip route show cache; ip -6 route show cache"); strings.Count(cached, "mtu 1300") < 2 {
		s.t.Errorf("the server has not learned the MTU of both families:\n%s", cached)
	}
	s.on("router", "ip route del 192.0.2.2; ip route del fd01::2")
	s.on("s1", "ip route flush cache; ip -6 route flush cache")
}

// logged waits for the access log's only line about a connection.
func (s *site) logged(c *conn) (line map[string]any) {
	s.t.Helper()
	_, port, _ := strings.Cut(strings.TrimPrefix(c.LocalAddr().String(), "[fd01::2]"), ":")
	s.until("the connection is logged", func() bool {
		for _, h := range distributors {
			for text := range strings.Lines(filetest.Read(s.t, s.dir+"/"+h+".log")) {
				var fields map[string]any
				if json.Unmarshal([]byte(text), &fields) != nil || !strings.Contains(text, `:`+port+`"`) || fields["server_name"] != c.name+".test" {
					continue
				}
				line = fields
			}
		}
		return line != nil
	})
	return line
}

// expectLogged checks the bytes in the access log, after a number of calls of use.
func (s *site) expectLogged(c *conn, uses int) {
	s.t.Helper()
	line, first := s.logged(c), len(hello(c.name))
	received, sent := first+uses*3016, len(c.path)+first+uses*20_000
	if line["received_bytes"] != float64(received) || line["sent_bytes"] != float64(sent) || line["pool"] != c.name {
		s.t.Errorf("logged %v, want %d bytes received and %d sent", line, received, sent)
	}
}

func (s *site) testAccessLog() {
	list := s.hold(3, "v4", "v6", "proxied")
	if want := "PROXY TCP4 192.0.2.2 10.0.0.100"; !strings.Contains(list[2].path, want) {
		s.t.Errorf("the server got %q, want %s", list[2].path, want)
	}
	s.use("at first", list)
	closeAll(list)
	for _, c := range list {
		s.expectLogged(c, 1)
	}
}

func (s *site) expectRelayed(reason, name string, to netip.AddrPort) {
	s.t.Helper()
	s.until("a connection is relayed with the reason "+reason, func() bool {
		before, _ := s.counts()
		c, err := s.dial(to, name, patience)
		s.must(err)
		defer c.Close()
		s.must(c.readGreeting())
		s.use(reason, []*conn{c})
		after, _ := s.counts()
		return after.Relayed[reason] > before.Relayed[reason]
	})
}

func (s *site) testReasons() {
	s.expectRelayed("no_server_agent", "agentless", vip4)
	s.expectRelayed("not_adjacent", "routed", vip4)
	s.expectRelayed("address_family", "v4", vip6)
	s.expectRelayed("not_vip", "v4", netip.MustParseAddrPort("10.0.0.11:443"))
	s.on("client", "sysctl -qw net.ipv4.tcp_sack=0")
	s.expectRelayed("tcp_options", "v4", vip4)
	s.on("client", "sysctl -qw net.ipv4.tcp_sack=1")
	for _, x := range []struct {
		hosts  []string
		reason string
	}{{servers, "no_server_agent"}, {distributors, "no_agent"}} {
		s.awaitOpen(0) // a frozen agent reports no ends
		for _, h := range x.hosts {
			s.processes[h+"/realserver"].Signal(syscall.SIGSTOP)
			defer s.processes[h+"/realserver"].Signal(syscall.SIGCONT)
		}
		to := netip.MustParseAddrPort("10.0.0.11:443") // directors may not use a host whose agent hangs
		if x.reason != "no_agent" {
			to = vip4
		}
		s.expectRelayed(x.reason, "v4", to)
		s.awaitOpen(0)
		s.until("the servers have no connections", func() bool { return s.serverConnections.Load() == 0 })
		for _, h := range x.hosts {
			s.processes[h+"/realserver"].Signal(syscall.SIGCONT)
		}
		s.awaitSplicing()
	}
	status := s.on("l1", "$drover status || true; curl -s --noproxy '*' 127.0.0.1:9100/metrics | grep ^drover.*direct_return")
	s.t.Log(status)
	var relayed uint64 // the first connections of a site can also have this reason, because the agent reads its VIPs once per second
	for _, d := range s.status("l1").DirectReturn {
		if d.Pool == "v4" {
			relayed = d.Relayed["not_vip"]
		}
	}
	metric := fmt.Sprintf("direct_return_relayed_total{pool=\"v4\",reason=\"not_vip\"} %d\n", relayed)
	for _, want := range []string{"relayed (not_vip): the client has not", metric} {
		if !strings.Contains(status, want) {
			s.t.Errorf("the status and the metrics lack %q", want)
		}
	}
}

func (s *site) testWithoutTimestamps() {
	s.on("client", "sysctl -qw net.ipv4.tcp_timestamps=0 net.ipv4.tcp_window_scaling=0")
	defer s.on("client", "sysctl -qw net.ipv4.tcp_timestamps=1 net.ipv4.tcp_window_scaling=1")
	for _, c := range s.hold(2, "v4", "v6") {
		s.must(c.exchange(1<<20, 1<<20))
		c.Close()
	}
}

func onServer(list []*conn, server string) []*conn {
	return slices.DeleteFunc(slices.Clone(list), func(c *conn) bool { return !strings.HasPrefix(c.path, server) })
}

func (s *site) testBalancing() {
	var list []*conn
	s.until("each distributor, which counts on its own, has three connections to s1", func() bool {
		list = append(list, s.hold(4, "v4")...)
		return min(len(onServer(list, "s1 via 10.0.0.11")), len(onServer(list, "s1 via 10.0.0.12"))) >= 3
	})
	busy := onServer(list, "s1")
	closeAll(onServer(list, "s2"))
	s.awaitOpen(len(busy))
	next := s.hold(2, "v4")
	if len(onServer(next, "s2")) != len(next) {
		s.t.Errorf("new connections go to %q and %q, although only s1 has %d", next[0].path, next[1].path, len(busy))
	}
	closeAll(next)
	for _, h := range distributors {
		out := s.on(h, "$drover drain --wait 2s s1 || echo unfinished")
		if !strings.Contains(out, "unfinished") {
			s.t.Errorf("the drain has ended with open connections:\n%s", out)
		}
	}
	s.use("during a drain", busy)
	closeAll(busy)
	for _, h := range distributors {
		s.on(h, "$drover drain --wait 50s s1; $drover undrain s1")
	}
}

func (s *site) testLimit() {
	open := func() (*conn, error) {
		c, err := s.dial(netip.AddrPortFrom(vip4.Addr(), 444), "v4", patience)
		if err != nil {
			return nil, err
		}
		s.t.Cleanup(func() { c.Close() })
		return c, c.readGreeting()
	}
	var list []*conn
	s.until("two connections are spliced", func() bool {
		before := s.direct()
		if c, err := open(); err == nil && s.direct() > before {
			list = append(list, c)
		} else if err == nil {
			c.Close()
		}
		return len(list) == 2
	})
	for _, when := range []string{"at first", "after an upgrade"} {
		if _, err := open(); err == nil {
			s.t.Errorf("%s: a third connection is accepted", when)
		}
		for _, h := range distributors {
			s.restart(h+"/distributor", syscall.SIGTERM)
		}
		s.awaitOpen(2)
	}
	closeAll(list)
	s.awaitOpen(0)
	s.until("a connection is accepted", func() bool {
		c, err := open()
		return err == nil && c.Close() == nil
	})
}

func (s *site) expectReset(c *conn) {
	s.t.Helper()
	s.must(c.SetKeepAlive(false))
	s.must(c.SetDeadline(time.Now().Add(patience)))
	if _, err := io.ReadAll(c.r); !errors.Is(err, syscall.ECONNRESET) {
		s.t.Errorf("%q: got %v, want a reset", c.path, err)
	}
}

func (s *site) testTimeout() {
	c := s.hold(1, "idle")[0]
	for range 16 { // for longer than the timeout
		s.use("while active", []*conn{c})
		time.Sleep(500 * time.Millisecond)
	}
	s.expectReset(c)
}

func (s *site) testCloseWhenDown() {
	list := s.hold(8, "checked")
	s.must(s.world.Cut("s1", ""))
	for _, c := range onServer(list, "s1") {
		s.expectReset(c)
	}
	s.use("on the other server", onServer(list, "s2"))
	s.must(s.world.Restore("s1", ""))
	closeAll(list)
	s.awaitOpen(0)
	s.awaitSplicing()
}

func (s *site) testRestarts() {
	s.awaitSplicing()
	list, uses := s.hold(8, "v4", "v4", "v6", "v6"), 0
	use := func(when string) {
		s.t.Helper()
		s.use(when, list)
		uses++
	}
	for _, signal := range []syscall.Signal{syscall.SIGKILL, syscall.SIGTERM} {
		for _, name := range []string{"l1/distributor", "s1/realserver", "l1/realserver"} {
			s.processes[name].Stop(signal)
			if name != "l1/realserver" || signal == syscall.SIGKILL { // an agent that stops takes its host out of the pool
				use(fmt.Sprint("without ", name, " after ", signal))
				time.Sleep(2 * time.Second)
				use(fmt.Sprint("2 s without ", name, " after ", signal))
			} else if log := s.processes[name].Log(); !strings.Contains(log, "the drain timed out with connections left") {
				s.t.Errorf("the agent has not waited for its spliced connections:\n%s", log)
			}
			s.start(name)
			s.awaitSplicing()
			use(fmt.Sprint("after ", signal, " to ", name))
			s.awaitOpen(len(list))
		}
	}
	before := s.status("l2").PID
	s.processes["l2/distributor"].Signal(syscall.SIGUSR2)
	s.until("the distributor is replaced", func() bool { st := s.status("l2"); return st.PID != 0 && st.PID != before && st.Replaced == nil })
	successor := s.status("l2").PID
	s.top.Cleanup(func() { _ = syscall.Kill(successor, syscall.SIGKILL) })
	s.awaitOpen(len(list))
	use("after an upgrade")
	closeAll(list)
	for _, c := range list {
		s.expectLogged(c, uses)
	}
}

func (s *site) testFailover() {
	s.awaitSplicing()
	list := s.hold(8, "v4", "v4", "v6", "v6")
	s.processes["l1/distributor"].Kill() // no socket shows the connections of this host
	s.start("l1/distributor")
	for range 2 {
		active := "d1"
		if !strings.Contains(s.on("d1", "ip address show dev eth0"), "10.0.0.100") {
			active = "d2"
		}
		s.processes[active+"/director"].Kill()
		s.must(s.world.PowerOff(active))
		s.use("after "+active+" has lost power", list)
		s.must(s.world.PowerOn(active))
		s.start(active + "/director")
		s.until("both directors are back", func() bool { return strings.Contains(s.on(active, "$drover list || true"), "10.0.0.12:443") })
		s.use("after "+active+" has returned", list)
	}
	s.awaitOpen(len(list))
	closeAll(list)
}

func (s *site) testDirectorDrain() {
	s.awaitSplicing()
	list := s.hold(8, "v4", "v4", "v6", "v6")
	for _, director := range []string{"d2", "d1"} {
		s.on(director, "$drover promote "+director)
		s.use("after a handover to "+director, list)
	}
	if out := s.on("d1", "$drover drain --wait 5s l1 || echo unfinished"); !strings.Contains(out, "unfinished") {
		s.t.Errorf("the drain has ended with open connections:\n%s", out)
	}
	s.use("during the drain", list)
	closeAll(list)
	s.on("d1", "$drover drain --wait 50s l1; $drover undrain l1")
}

// testPortReuse makes all connections from one port, without a pause.
func (s *site) testPortReuse() {
	s.on("client", "sysctl -qw net.ipv4.ip_local_port_range='20000 20000' net.ipv4.tcp_max_tw_buckets=0")
	defer s.on("client", "sysctl -qw net.ipv4.ip_local_port_range='32768 60999' net.ipv4.tcp_max_tw_buckets=4096")
	before, began := s.direct(), time.Now()
	for i := range 40 {
		c, err := s.open("v4", patience)
		s.must(err)
		s.use("on a reused port", []*conn{c})
		if i%2 == 0 {
			s.must(c.CloseWrite())
			_, err = io.ReadAll(c.r)
		}
		s.must(errors.Join(err, c.SetLinger(0), c.Close()))
	}
	s.t.Logf("%d of 40 connections were spliced, in %s", s.direct()-before, time.Since(began))
}

// TestUpgrade replaces the agents one by one, which covers all combinations of versions.
func TestUpgrade(t *testing.T) {
	if *former == "" {
		t.Skip("requires -former")
	}
	agents := []string{"s1/realserver", "l1/realserver", "l2/realserver", "s2/realserver"}
	s := newSite(t, agents...)
	list := s.hold(16, "v4", "v4", "v6", "v6")
	for i, name := range agents {
		s.restart(name, [...]syscall.Signal{syscall.SIGTERM, syscall.SIGKILL}[i/2])
		for pool, address := range map[string]string{"v4": "10.0.0.11", "v6": "fd00::11"} {
			s.until("l1 is in the pool, which an agent leaves when it stops", func() bool {
				c, err := s.open(pool, 2*time.Second)
				return err == nil && c.Close() == nil && strings.Contains(c.path, address)
			})
		}
		for range 40 { // for several rounds of reports
			s.must(s.visit())
			s.use("after the upgrade of "+name, list)
			time.Sleep(100 * time.Millisecond)
		}
	}
	s.awaitSplicing()
	s.awaitOpen(len(list))
	s.use("after all upgrades", list)
	closeAll(list)
	s.awaitOpen(0)
}

// impair makes the links of the client and of the servers lose 2 % in each direction, and reorder packets.
func (s *site) impair() {
	for _, h := range append(servers, "client") {
		s.must(s.world.Impair(h, "", topology.Impairment{Loss: 2, Delay: 2 * time.Millisecond, Jitter: 2 * time.Millisecond}))
	}
	s.t.Cleanup(func() {
		for _, h := range append(servers, "client") {
			s.must(s.world.Impair(h, "", topology.Impairment{}))
		}
	})
}

// load runs visits until stop is called, which returns their number. It passes failures to failed.
func (s *site) load(clients int, failed func(error)) (stop func() int64) {
	var stopped atomic.Bool
	var visits atomic.Int64
	var running sync.WaitGroup
	for range clients {
		running.Go(func() {
			for !stopped.Load() {
				visits.Add(1)
				begin := time.Now()
				if err := s.visit(); err != nil {
					failed(fmt.Errorf("from %s for %s: %w", begin.Format(time.StampMilli), time.Since(begin), err))
					time.Sleep(100 * time.Millisecond)
				}
			}
		})
	}
	return func() int64 {
		stopped.Store(true)
		running.Wait()
		return visits.Load()
	}
}

func TestLossAndReordering(t *testing.T) {
	run(t, step{"every byte arrives", func(s *site) {
		s.impair()
		before := s.direct()
		stop := s.load(*clients, func(err error) { s.t.Error(err) })
		for s.direct()-before < uint64(*connections) && !s.t.Failed() {
			time.Sleep(10 * time.Second)
			s.t.Log(s.counts())
		}
		visits := stop()
		sum, _ := s.counts()
		s.t.Logf("%d connections: %d spliced, relayed %v", visits, sum.Direct-before, sum.Relayed)
		s.t.Log(s.on("client", "nstat -as TcpRetransSegs TcpExtTCPSACKReorder TcpExtTCPOFOQueue TcpInCsumErrors TcpExtPAWSEstab"))
	}})
}

// TestKilledAtEachStep kills each daemon under load, also while another one is frozen, so that connections wait at the step that needs it.
// The losses hold others between the commit and the server's acknowledgement.
func TestKilledAtEachStep(t *testing.T) {
	daemons := []string{"l1/distributor", "l1/realserver", "s1/realserver"}
	run(t, step{"none hangs or gets a wrong byte", func(s *site) {
		list := s.hold(8, "v4", "v4", "v6", "v6")
		s.impair()
		var resets atomic.Int64
		stop := s.load(*clients, func(err error) {
			resets.Add(1)
			if errors.Is(err, errWrongByte) || errors.Is(err, os.ErrDeadlineExceeded) || errors.Is(err, syscall.ETIMEDOUT) {
				s.t.Error(err)
			}
		})
		defer stop()
		for _, victim := range daemons {
			for _, frozen := range append(daemons, "") {
				before := s.status("l1").DirectReturn
				s.until("l1 splices connections", func() bool {
					now := s.status("l1").DirectReturn
					return len(now) > 0 && (len(before) == 0 || now[0].Direct >= before[0].Direct+10)
				})
				if frozen != "" {
					s.processes[frozen].Signal(syscall.SIGSTOP)
					time.Sleep(15 * time.Millisecond)
				}
				s.processes[victim].Kill()
				if frozen != "" && frozen != victim {
					s.processes[frozen].Signal(syscall.SIGCONT)
				}
				s.start(victim)
				s.use(fmt.Sprintf("after killing %s while %q was frozen", victim, frozen), list)
			}
		}
		visits := stop()
		s.t.Logf("%d of %d other connections were reset or refused", resets.Load(), visits)
		closeAll(list)
	}})
}
