//go:build kernel && bench

package faulttest

import (
	"bufio"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/netip"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/vishvananda/netlink"
	"golang.org/x/net/bpf"

	"github.com/drover-lb/drover/api"
	"github.com/drover-lb/drover/internal/testutil/doccode"
	"github.com/drover-lb/drover/internal/testutil/filetest"
)

const (
	anycastVIP = "198.51.100.10"
	healthPort = 8080
)

// routing is the part of a site that only an anycast VIP needs. Every bird runs a file of the manual, with other addresses.
type routing struct {
	router     *host
	backup     *host           // another site that always serves, with a path that is longer by one AS
	links      []int           // the interfaces on which directors have sessions
	speakers   map[*host]*host // drover-speaker or bird, by director
	birdFiles  []string        // of a router and of a director
	denied     sync.Map        // the addresses that get a 403 from /health
	weightless []*host         // drained in the files of keepalived
}

// startRouting starts the router and the backup site.
func (s *site) startRouting() {
	page, err := doccode.Read("../../examples/routers/README.md")
	s.must(err)
	s.routing = &routing{router: s.spares[0], backup: s.spares[1], links: []int{0}, speakers: map[*host]*host{},
		birdFiles: page.Named("/etc/bird/bird.conf")}
	s.router.name, s.backup.name = "router", "backup"
	s.watches[vip] = &watch{} // no VIP moves
	if s.uplinks > 0 {
		s.links = []int{1, 2}
	}
	text, _, _ := strings.Cut(strings.ReplaceAll(s.birdFiles[0], "10.0.0.1", s.router.address.String()), "protocol bgp ")
	const session = "protocol bgp %s_%d from director { neighbor %s as %d; ipv4 { import filter vips; export none; }; }\n"
	for _, h := range s.directors() {
		var peers []string
		for _, n := range s.links {
			text += fmt.Sprintf(session, h, n, onLink(h.address, n), 65001)
			peers = append(peers, fmt.Sprintf("{address: %s, as: 65000}", onLink(s.router.address, n)))
		}
		h.moreKeys = "bgp: {as: 65001, peers: [" + strings.Join(peers, ", ") + "]}\n"
		speaker := *h
		speaker.name, speaker.cgroup = h.name+"-bgp", s.newCgroup(h.cgroup.Name()+"-bgp")
		s.speakers[h] = &speaker
	}
	s.router.powerOn()
	s.router.setSysctls(map[string]string{"ip_forward": "1", "fib_multipath_hash_policy": "1"})
	s.router.setSysctls(map[string]string{"conf/all/send_redirects": "0", "conf/eth0/send_redirects": "0"})
	s.router.startBird("debug protocols {states, routes};\n" + text + fmt.Sprintf(session, s.backup, 0, s.backup.address, 65002))

	s.backup.powerOn()
	s.must(addAddress(s.backup.machine, "lo", netip.MustParseAddr(anycastVIP)))
	s.backup.serveCrowd()
	text, _, _ = strings.Cut(strings.ReplaceAll(s.birdFile(s.backup, 0), "65001", "65002"), "export ")
	s.backup.startBird(text + "export filter { bgp_path.prepend(65002); accept; }; }; }\n")

	// Over veth, the router would otherwise choose another path for each retransmission.
	s.shell("echo 0 >/proc/sys/net/core/txrehash; ip route add default via "+s.router.address.String(), &host{machine: s.client()})
}

// birdFile returns the file with which a host advertises the addresses on lo.
func (s *site) birdFile(h *host, links ...int) string {
	text, session, _ := strings.Cut(strings.ReplaceAll(s.birdFiles[1], "10.0.0.5", h.address.String()), "protocol bgp uplink")
	for _, n := range links {
		text += "protocol bgp" + strings.ReplaceAll(session, "10.0.0.1", onLink(s.router.address, n).String())
	}
	return text
}

func (h *host) startBird(file string) {
	filetest.Write(h.c.t, h.path("etc/bird.conf"), "log stderr all;\n"+file)
	h.run(exec.Command("bird", "-f", "-c", h.path("etc/bird.conf"), "-s", "/run/bird.ctl"))
}

func (s *site) bootBehindRouter(h *host) {
	h.powerOn()
	s.shell("ip route add default via "+s.router.address.String(), h)
	if h.director {
		s.startSpeaker(h)
	} else {
		h.setSysctls(map[string]string{"conf/all/arp_ignore": "1", "conf/all/arp_announce": "2"})
		s.must(addAddress(h.machine, "lo", netip.MustParseAddr(anycastVIP)))
	}
	if s.keepalived != "" { // so that connections can move between directors, as with Drover
		h.setSysctls(map[string]string{"vs/sloppy_tcp": "1", "conf/all/arp_announce": "2"})
	}
}

func (s *site) startSpeaker(h *host) {
	if s.keepalived != "" {
		s.speakers[h].startBird(s.birdFile(h, s.links...))
		return
	}
	s.speakers[h].run(exec.Command(filepath.Join(h.programs, "drover-speaker")))
	s.speakers[h].daemon.Ready()
}

func (s *site) anycastSpecification() string {
	return fmt.Sprintf(`vips: [{address: %s, announce: bgp}]
services: [{name: web, address: %[1]s, port: %d, checks: [{type: http, port: %d, uri: /health}], real_servers: [%s, %s]}]
`, anycastVIP, crowdPort, healthPort, s.backends[0].address, s.backends[1].address)
}

// anycastKeepalivedFile returns a file with which keepalived has the VIP on lo while a real server takes clients.
func (s *site) anycastKeepalivedFile() string {
	text := fmt.Sprintf(`global_defs {
 lvs_sync_daemon eth0 id 51
}
virtual_server %s %d {
 delay_loop 1
 lb_algo mh
 mh-port
 mh-fallback
 lb_kind DR
 protocol TCP
 alpha
 quorum_up "/bin/ip address replace %[1]s/32 dev lo"
 quorum_down "/bin/ip address del %[1]s/32 dev lo"
`, anycastVIP, crowdPort)
	for _, b := range s.backends {
		text += fmt.Sprintf(" real_server %s %d {\n", b.address, crowdPort)
		if slices.Contains(s.weightless, b) {
			text += "  weight 0\n"
		}
		text += fmt.Sprintf("  HTTP_GET {\n   url {\n    path /health\n   }\n   connect_port %d\n%s  }\n }\n", healthPort, keepalivedTimers)
	}
	return text + "}\n"
}

// checkedApp is an application with a port for health checks.
type checkedApp struct {
	net.Listener
	health *http.Server
}

func (a checkedApp) Close() error { return errors.Join(a.Listener.Close(), a.health.Close()) }

func (s *site) serveHealth(h *host, app net.Listener) net.Listener {
	return s.serveChecks(h, app, func(w http.ResponseWriter, r *http.Request) {
		if _, denied := s.denied.Load(netip.MustParseAddrPort(r.RemoteAddr).Addr()); denied {
			w.WriteHeader(http.StatusForbidden)
		}
	})
}

// serveChecks adds a port for health checks to an application.
func (s *site) serveChecks(h *host, app net.Listener, handler http.HandlerFunc) net.Listener {
	server := &http.Server{Handler: handler}
	s.t.Cleanup(func() { _ = server.Close() })
	s.must(h.machine.Do(func() error {
		l, err := net.Listen("tcp4", fmt.Sprint(":", healthPort))
		if err == nil {
			go func() { _ = server.Serve(l) }()
		}
		return err
	}))
	return checkedApp{app, server}
}

// checkPaths returns an error unless the router uses each link of each director.
func (s *site) checkPaths(context.Context) error {
	return s.router.machine.Do(func() error {
		filter := &netlink.Route{Dst: netlink.NewIPNet(net.ParseIP(anycastVIP).To4())}
		routes, err := netlink.RouteListFiltered(netlink.FAMILY_V4, filter, netlink.RT_FILTER_DST)
		if err == nil && (len(routes) != 1 || len(routes[0].MultiPath) != len(s.speakers)*len(s.links)) {
			return fmt.Errorf("the router has the routes %v", routes)
		}
		return err
	})
}

// checkAnycast is checkServers for an anycast VIP. The active director is the one with the lease; with keepalived, the first.
func (s *site) checkAnycast(ctx context.Context) error {
	directors, active := s.directors(), 0
	err := s.checkPaths(ctx)
	for _, h := range directors {
		err = errors.Join(err, s.checkWeights(ctx, h))
	}
	if err != nil {
		return err
	}
	if out := s.shell("birdc -s /run/bird.ctl show bfd sessions", s.router); strings.Count(out, " Up ") != len(directors)*len(s.links)+1 {
		return errors.New(out)
	}
	if s.keepalived == "" {
		st, err := api.GetCluster.Call(ctx, directors[0].api)
		if err != nil {
			return err
		}
		active = slices.IndexFunc(directors, func(h *host) bool { return h.name == st.Groups[0].Active })
	}
	if active < 0 {
		return errors.New("no director has the lease")
	}
	s.active, s.standby = directors[active], directors[(active+1)%len(directors)]
	return nil
}

// backupClients returns how many connections the backup site has accepted.
func (s *site) backupClients() int {
	if !isAnycast(s.kind) {
		return 0
	}
	n, err := strconv.Atoi(s.shell("awk '/^Tcp: [0-9]/ { print $7 }' /proc/net/snmp", s.backup)) // PassiveOpens
	s.must(err)
	return n
}

// denyChecks removes a director from the allow list of /health on all servers.
func (s *site) denyChecks(h *host) {
	s.denied.Store(h.address, true)
	s.repairs = append(s.repairs, s.denied.Clear)
}

// rejectForwarded drops the packets that a director forwards, but not its checks of the servers' own addresses.
func (s *site) rejectForwarded(h *host) {
	s.dropPackets([]bpf.Instruction{
		bpf.LoadAbsolute{Off: 8, Size: 4}, // the end of the sender's MAC address
		bpf.JumpIf{Cond: bpf.JumpNotEqual, Val: binary.BigEndian.Uint32(h.machine.MACs[0][2:]), SkipTrue: 3},
		bpf.LoadAbsolute{Off: 30, Size: 4}, // the destination address
		bpf.JumpIf{Cond: bpf.JumpNotEqual, Val: binary.BigEndian.Uint32(net.ParseIP(anycastVIP).To4()), SkipTrue: 1},
	}, s.backends...)
}

// drainServers drains real servers until the repair.
func (s *site) drainServers(servers ...*host) {
	set := func(drained []*host) {
		if s.keepalived == "" {
			for _, h := range servers {
				drover{}.setDrained(s.standby, h, drained != nil)
			}
			return
		}
		s.weightless = drained
		for _, h := range s.directors() {
			filetest.Write(s.t, h.path("etc/keepalived.conf"), s.anycastKeepalivedFile())
		}
		reloadDaemons(s.directors()...)
	}
	set(servers)
	s.repairs = append(s.repairs, func() { set(nil) })
}

// failSwitch cuts all links of one network.
func (s *site) failSwitch(link string) {
	for _, h := range append(s.directors(), s.router) {
		s.must(s.world.Cut(h.machine.Name, link))
		h.whileOn(func() error { return s.world.Restore(h.machine.Name, link) })
	}
}

// restartUnits restarts the director or the speaker on several hosts at once, as an upgrade of their packages does: Drover with drover
// restart, and its peers like systemctl restart. It returns when the router has all paths again.
func (s *site) restartUnits(unit string, hosts ...*host) {
	var running sync.WaitGroup
	for _, h := range hosts {
		node, start := h, func() { s.startDaemons(h) }
		if unit == "speaker" {
			node, start = s.speakers[h], func() { s.startSpeaker(h) }
		}
		restart := func() {
			node.signal(syscall.SIGTERM)
			node.daemon.Wait()
			node.daemon = nil
			start()
		}
		if s.keepalived != "" {
			running.Go(restart)
			continue
		}
		running.Go(func() {
			s.must(h.runRestart(unit, map[string]func(){"is-active": func() {}, "kill": node.daemon.Kill, "restart": func() {
				restart()
				node.daemon.Ready()
			}}))
		})
	}
	running.Wait()
	time.Sleep(2 * time.Second) // until BFD has reacted
	s.await("all paths", s.checkPaths)
}

// runRestart runs drover restart. The hosts have no systemd, so the test executes the verbs of systemctl.
func (h *host) runRestart(unit string, verbs map[string]func()) error {
	pair, err := syscall.Socketpair(syscall.AF_UNIX, syscall.SOCK_STREAM|syscall.SOCK_CLOEXEC, 0)
	h.c.must(err)
	own, inherited := os.NewFile(uintptr(pair[0]), "systemd"), os.NewFile(uintptr(pair[1]), "systemctl")
	defer own.Close()
	bin, err := filepath.Abs("testdata/bin")
	h.c.must(err)
	cmd := exec.CommandContext(h.c.ctx, filepath.Join(h.programs, "drover"), "restart", "--director", h.path("socket"), unit)
	cmd.Env, cmd.ExtraFiles = append(cmd.Environ(), "PATH="+bin), []*os.File{inherited}
	cmd.Stdout = &logWriter{timeline: h.c.log, source: h.name + "$"}
	cmd.Stderr = cmd.Stdout
	h.c.must(errors.Join(h.machine.Start(cmd), inherited.Close()))
	for lines := bufio.NewScanner(own); lines.Scan(); fmt.Fprintln(own) {
		verbs[lines.Text()]()
	}
	return cmd.Wait()
}

// An anycast cluster keeps its routes and its clients while it is upgraded and downgraded host by host, whichever release has the lease.
//
//test:soak-upgrade-routes
func TestMixedReleasesKeepRoutes(t *testing.T) {
	if *former == "" {
		t.Fatal("-upgrade-from must name the programs of the previous release")
	}
	s := newSite(t, routed, nil)
	r := s.beginTrial(*firstSeed)
	directors := s.directors()
	for _, programs := range []string{s.programs, s.former} {
		for i, h := range directors {
			h.programs = programs
			s.restartUnits("director", h)
			s.restartUnits("speaker", h)
			for _, holder := range []*host{h, directors[(i+1)%len(directors)]} {
				holder.insist("promote", holder.name)
				for end := time.Now().Add(faultLength); time.Now().Before(end); time.Sleep(100 * time.Millisecond) {
					if err := s.checkPaths(s.ctx); err != nil {
						s.fail("%s runs %s, and %s has the lease: %v", h, programs, holder, err)
					}
				}
			}
		}
	}
	if got := r.finish(); got.failed+got.broken+got.elsewhere > 0 {
		t.Errorf("clients were affected: %s", got)
	}
}
