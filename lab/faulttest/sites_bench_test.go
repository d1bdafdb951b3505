//go:build kernel && bench

package faulttest

import (
	"context"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/drover-lb/drover/internal/testutil/filetest"
)

// The kinds of sites.
const (
	quickStart   = "three machines"
	dedicated    = "dedicated"
	floating     = "floating"
	standalone   = "standalone"
	withHooks    = "dedicated, hooks"
	floatingPair = "floating pair"
	twoMachines  = "two machines"
	ownFiles     = "own files"
	routed       = "router"
	twoUplinks   = "two uplinks"
	noAgents     = "no agents"
	distributed  = "distributor"
)

var siteLayouts = map[string]layout{
	quickStart:   {directors: 2, servers: 1, votingAgents: 1, shared: true},
	dedicated:    {directors: 2, servers: 3, votingAgents: 1},
	floating:     {directors: 2, servers: 1, votingAgents: 1},
	standalone:   {directors: 1, servers: 2},
	withHooks:    {directors: 2, servers: 3, votingAgents: 1},
	floatingPair: {directors: 2},
	twoMachines:  {directors: 2, shared: true},
	ownFiles:     {directors: 2, servers: 2},
	routed:       {directors: 3, servers: 2},
	twoUplinks:   {directors: 3, servers: 2},
	noAgents:     {directors: 2, servers: 3},
	distributed:  {directors: 1, servers: 3},

	withPages:      {directors: 2, servers: 3, votingAgents: 1},
	withDeployment: {directors: 2, servers: 3, votingAgents: 1},
}

// floats reports whether a kind of site has a floating address, with role hooks.
func floats(kind string) bool { return kind == floating || kind == floatingPair }

// isAnycast reports whether all directors of a kind of site serve, behind a router.
func isAnycast(kind string) bool { return kind == routed || kind == twoUplinks }

// site runs Drover or keepalived, with default timers and equal checks. With keepalived, real servers and the witness have no daemon.
type site struct {
	*cluster
	kind       string
	keepalived string // the program; "" with Drover
	machines   []*host
	backends   []*host // that run the application
	apps       map[*host]io.Closer
	startApp   func(*host) io.Closer
	halted     []*host
	pages      pageFaults
	*routing   // nil unless isAnycast

	active, standby, witness *host // before the first event
}

// newSite starts a site. It calls prepare, unless that is nil, before any host boots.
func newSite(t *testing.T, kind string, prepare func(*site)) *site {
	s := layOutSite(t, kind, shape{keeps: *system == tunedDrover, hooks: floats(kind) || kind == withHooks, native: *kernel == hostKernel,
		former: *former, uplinks: map[string]int{twoUplinks: 2}[kind]})
	if *system == defaultKeepalived || *system == tunedKeepalived {
		s.mode, s.keepalived = priorityMode, "/usr/sbin/keepalived"
	}
	s.startApp = s.startEcho
	if prepare != nil {
		prepare(s)
	}
	if isAnycast(kind) {
		s.startRouting()
	} else {
		s.watchARP(vip, 100*time.Millisecond)
	}
	s.bootAll()
	t.Cleanup(s.shutDown)
	if s.replicates() {
		s.apply(s.specification())
	}
	s.await("all real servers", s.checkServers)
	return s
}

// layOutSite returns a site whose hosts are switched off. It completes the shape for the kind.
func layOutSite(t testing.TB, kind string, sh shape) *site {
	sh.layout, sh.mode, sh.groups = siteLayouts[kind], leaseMode, []string{"default"}
	sh.agentsDrain, sh.noSpares, sh.distributes = true, !isAnycast(kind), kind == distributed
	c := newNetwork(t, sh)
	s := &site{cluster: c, kind: kind, apps: make(map[*host]io.Closer)}
	for i := range c.layout.directors + c.layout.servers {
		s.machines = append(s.machines, c.takeSpare(i < c.layout.directors))
	}
	c.voters, s.backends = s.machines[:c.layout.directors+c.votingAgents], c.servers()
	if c.votingAgents > 0 {
		s.witness = s.machines[c.layout.directors]
	} else if !isAnycast(kind) {
		c.mode = priorityMode
	}
	if floats(kind) {
		s.backends = c.directors()
	}
	return s
}

func (s *site) shutDown() {
	s.undo()
	s.killDaemons(s.members...)
	for _, h := range s.machines {
		h.powerOff()
	}
}

// replicates reports whether the site has a replicated specification.
func (s *site) replicates() bool {
	return s.keepalived == "" && !slices.Contains([]string{standalone, ownFiles, distributed}, s.kind)
}

func (s *site) apply(specification string) {
	h := s.machines[0]
	s.must(os.WriteFile(h.path("site.yaml"), []byte(specification), 0o600))
	h.insist("apply", "-f", h.path("site.yaml"))
}

func (s *site) bootAll() {
	key := s.newKey()
	for _, h := range s.machines {
		s.must(os.WriteFile(h.path("etc/cluster.key"), key, 0o600))
		s.powerOn(h)
	}
	for _, h := range s.members {
		switch {
		case s.keepalived != "":
			s.must(os.WriteFile(h.path("etc/keepalived.conf"), []byte(s.keepalivedFile(h.nodes[0])), 0o644))
		case s.kind == standalone:
			text := fmt.Sprintf("director: {interface: eth0, socket: %s, shortcut: %t}\n%s", h.path("socket"), *shortcut, s.specification())
			s.must(os.WriteFile(h.path("etc/director.yaml"), []byte(text), 0o644))
		case s.kind == ownFiles:
			h.moreKeys = s.specification()
			h.configure()
		default:
			h.configure()
		}
	}
	s.startDaemons(s.members...)
}

// powerOn boots a machine with its application and its speaker, but without the other daemons.
func (s *site) powerOn(h *host) {
	switch {
	case isAnycast(s.kind):
		s.bootBehindRouter(h)
	case h.server() != nil && !floats(s.kind) && !s.hasAgents():
		h.bootWithoutAgent()
	default:
		h.powerOn()
	}
	for _, node := range h.nodes {
		if slices.Contains(s.backends, node) {
			s.startApps(node)
		}
	}
}

// restorePower boots those of the machines that an event has switched off or halted.
func (s *site) restorePower(machines ...*host) {
	for _, h := range machines {
		if slices.Contains(s.halted, h) {
			s.losePower(h)
			s.powerOn(h)
			s.startDaemons(h.nodes...)
			s.halted = slices.DeleteFunc(s.halted, func(x *host) bool { return x == h })
		}
	}
}

func (s *site) hasAgents() bool { return s.replicates() && !isAnycast(s.kind) && s.kind != noAgents }

func (s *site) specification() string {
	servers := "pool: web"
	switch s.kind {
	case floating, floatingPair:
		return "vips: [" + vip + "]\nservices: []\n"
	case routed, twoUplinks:
		return s.anycastSpecification()
	case standalone, ownFiles:
		servers = fmt.Sprintf("real_servers: [%s, %s]", s.backends[0].address, s.backends[1].address)
	}
	return fmt.Sprintf("vips: [%s]\nservices: [{name: web, address: %[1]s, port: %d, scheduler: rr, %s, %s}]\n",
		vip, crowdPort, s.checkKeys(), servers)
}

// keepalivedTimers are like the defaults of Drover's checks.
const keepalivedTimers = "   connect_timeout 1\n   retry 2\n   delay_before_retry 0.2\n"

func (s *site) keepalivedFile(h *host) string {
	if isAnycast(s.kind) {
		return s.anycastKeepalivedFile()
	}
	text := fmt.Sprintf("vrrp_instance VI {\n nopreempt\n interface eth0\n virtual_router_id 51\n priority %d\n",
		150-20*slices.Index(s.machines, h))
	if *system == tunedKeepalived {
		text += " higher_prio_send_advert\n garp_master_refresh 5\n"
	}
	if s.hooks {
		text += fmt.Sprintf(" notify \"/bin/sh -c 'echo >>%s'\" root\n", h.path("hooks"))
	}
	text += " virtual_ipaddress {\n  " + vip + "\n }\n}\n"
	if floats(s.kind) {
		return text
	}
	text += fmt.Sprintf("virtual_server %s %d {\n delay_loop 1\n lb_algo rr\n lb_kind DR\n protocol TCP\n", vip, crowdPort)
	for _, b := range s.backends {
		text += fmt.Sprintf(" real_server %s %d {\n", b.address, crowdPort)
		text += s.keepalivedCheck() + " }\n"
	}
	return "global_defs {\n lvs_sync_daemon eth0 VI id 51\n}\n" + text + "}\n"
}

// checkServers returns an error unless one director serves with all real servers. It records the roles.
func (s *site) checkServers(ctx context.Context) error {
	if isAnycast(s.kind) {
		return s.checkAnycast(ctx)
	}
	if err := s.findRoles(); err != nil || floats(s.kind) {
		return err
	}
	return s.checkWeights(ctx, s.active)
}

// findRoles records the active director and a standby. It returns an error unless exactly one holds the VIP.
func (s *site) findRoles() error {
	replied := s.watches[vip].state().replied
	if len(replied) != 1 {
		return fmt.Errorf("%v answer for the VIP", replied)
	}
	s.active = replied[0]
	for _, h := range s.directors() {
		if h != s.active {
			s.standby = h
		}
	}
	return nil
}

func (s *site) checkWeights(ctx context.Context, h *host) error {
	if t, err := h.table(ctx); len(t.weights(crowdPort)) < len(s.backends) {
		return fmt.Errorf("%s only uses %v (%v)", h, t.weights(crowdPort), err)
	}
	return nil
}

// startDaemons starts those that do not run, each as soon as its predecessor has exited.
func (s *site) startDaemons(hosts ...*host) {
	for end := time.Now().Add(*patience); ; time.Sleep(20 * time.Millisecond) { // the pauses of await would add to the outage
		var err error
		for _, h := range hosts {
			if h.stopping && h.daemon.Ended() {
				h.awaitExit()
			}
			switch {
			case h.stopping:
				err = fmt.Errorf("%s is stopping", h)
			case h.daemon != nil || !h.machine.On():
			case h.director && s.keepalived != "":
				if s.shared {
					h.setSysctls(map[string]string{"vs/backup_only": "1"})
				}
				h.startKeepalived(s.keepalived)
			case h.director || s.hasAgents():
				h.start()
			}
		}
		if err == nil || time.Now().After(end) {
			s.must(err)
			return
		}
	}
}

func (s *site) stopDaemons(hosts ...*host) {
	for _, h := range hosts {
		if !h.stopping {
			h.stop()
		}
	}
	s.signalDaemons(syscall.SIGCONT, hosts...)
}

func (s *site) restartDaemons(hosts ...*host) {
	for _, h := range hosts {
		if !h.director && !h.stopping && h.daemon != nil {
			h.signal(syscall.SIGINT) // RestartKillSignal in the unit of the agent
			h.stopping = true
		}
	}
	s.stopDaemons(hosts...)
	s.startDaemons(hosts...)
}

func (s *site) killDaemons(hosts ...*host) {
	s.signalDaemons(syscall.SIGSTOP, hosts...) // the processes of keepalived react to each other's end
	for _, h := range hosts {
		h.stopping = h.daemon != nil
		s.signalDaemons(syscall.SIGKILL, h)
		h.kill()
	}
}

// losePower also ends the children of keepalived, which powerOff would wait for.
func (s *site) losePower(h *host) {
	s.halt(h)
	s.killDaemons(h.nodes...)
	if isAnycast(s.kind) {
		s.speakers[h].kill()
	}
	h.powerOff()
}

// halt looks like losePower to all other hosts, but does not wait for the processes, which a stalled disk or log would block.
func (s *site) halt(h *host) {
	if h.machine.On() {
		s.signalDaemons(syscall.SIGSTOP, h.nodes...)
		s.must(s.world.Cut(h.name, ""))
		s.halted = append(s.halted, h)
	}
}

// hookRuns returns how often role hooks have run on all hosts.
func (s *site) hookRuns() (n int) {
	for _, h := range s.directors() {
		lines, _ := os.ReadFile(h.path("hooks")) // it is missing until the first run
		n += len(lines)
	}
	return n
}

func (s *site) freezeDaemons(hosts ...*host) {
	s.signalDaemons(syscall.SIGSTOP, hosts...)
	s.repairs = append(s.repairs, func() { s.signalDaemons(syscall.SIGCONT, hosts...) })
}

// signalDaemons signals all processes of daemons.
func (s *site) signalDaemons(signal syscall.Signal, hosts ...*host) {
	for _, h := range hosts {
		for _, pid := range h.processes() {
			_ = syscall.Kill(pid, signal) // it may have exited
		}
	}
}

// processes returns the daemon and its children.
func (h *host) processes() (pids []int) {
	list, err := os.ReadFile(filepath.Join(h.cgroup.Name(), "cgroup.procs"))
	h.c.must(err)
	for word := range strings.FieldsSeq(string(list)) {
		if pid, _ := strconv.Atoi(word); pid > 0 {
			pids = append(pids, pid)
		}
	}
	return pids
}

func (s *site) startApps(hosts ...*host) {
	for _, h := range hosts {
		s.apps[h] = s.startApp(h)
	}
}

// startEcho starts the application of the crowd.
func (s *site) startEcho(h *host) io.Closer {
	app := h.serveCrowd()
	switch {
	case isAnycast(s.kind):
		return s.serveHealth(h, app)
	case hasPages(s.kind):
		return s.servePage(h, app)
	}
	return app
}

// stopApps stops the application until the repair, without a drain.
func (s *site) stopApps(hosts ...*host) {
	for _, h := range hosts {
		s.must(s.apps[h].Close())
	}
	s.repairs = append(s.repairs, func() { s.startApps(hosts...) })
}

func (s *site) restartApps(hosts ...*host) { s.briefly(time.Second, func() { s.stopApps(hosts...) }) }

// editFile replaces a text in the file of a daemon until the repair, and calls load after each change.
func (s *site) editFile(h *host, from, to string, load func(...*host)) {
	path := h.path("etc/" + h.program() + ".yaml")
	write := func(text string) {
		filetest.Replace(s.t, path, text)
		load(h)
	}
	before := filetest.Read(s.t, path)
	write(strings.Replace(before, from, to, 1))
	s.repairs = append(s.repairs, func() { write(before) })
}

func reloadDaemons(hosts ...*host) {
	for _, h := range hosts {
		h.signal(syscall.SIGHUP)
	}
}

// undo ends the faults, except that daemons and hosts stay off.
func (s *site) undo() {
	repairs := s.repairs
	s.repairs = nil
	for _, repair := range repairs {
		repair()
	}
}

// begin injects a fault, and returns what undo would do for it. Other faults can begin and end meanwhile.
func (s *site) begin(inject func()) (undo func()) {
	earlier := s.repairs
	s.repairs = nil
	inject()
	own := s.repairs
	s.repairs = earlier
	return func() {
		for _, repair := range own {
			repair()
		}
	}
}

// briefly injects a fault for a time.
func (s *site) briefly(d time.Duration, inject func()) {
	undo := s.begin(inject)
	time.Sleep(d)
	undo()
}
