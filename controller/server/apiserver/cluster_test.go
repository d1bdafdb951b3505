package apiserver

import (
	"context"
	"encoding/base64"
	"fmt"
	"log/slog"
	"net/netip"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/drover-lb/drover/api/spec"
	"github.com/drover-lb/drover/api/spec/speckeys"
	"github.com/drover-lb/drover/arp"
	"github.com/drover-lb/drover/cluster"
	"github.com/drover-lb/drover/cluster/clustertest"
	"github.com/drover-lb/drover/cluster/gossip/gossiptest"
	"github.com/drover-lb/drover/cluster/gossip/keyshare"
	"github.com/drover-lb/drover/cluster/lease"
	"github.com/drover-lb/drover/controller"
	"github.com/drover-lb/drover/controller/bans"
	"github.com/drover-lb/drover/controller/director"
	"github.com/drover-lb/drover/controller/health"
	"github.com/drover-lb/drover/controller/kernel/kerneltest"
	"github.com/drover-lb/drover/controller/observe/clienttable"
	"github.com/drover-lb/drover/controller/pager/events"
	"github.com/drover-lb/drover/controller/pager/rolehook"
	"github.com/drover-lb/drover/controller/server/hostfiles"
	"github.com/drover-lb/drover/controller/server/rollout"
	"github.com/drover-lb/drover/controller/server/siteview"
	"github.com/drover-lb/drover/controller/server/timeouts"
	"github.com/drover-lb/drover/internal/conf/keyring"
	"github.com/drover-lb/drover/internal/conf/notifyconf"
	"github.com/drover-lb/drover/internal/notify"
	"github.com/drover-lb/drover/internal/testutil/filetest"
	"github.com/drover-lb/drover/internal/testutil/polltest"
	"github.com/drover-lb/drover/internal/testutil/runtest"
	"github.com/drover-lb/drover/ipvs"
)

type apiKernel interface {
	timeouts.Kernel
	Services(context.Context) ([]ipvs.ServiceEntry, error)
	Apply(context.Context, []ipvs.Command) []error
}

// joined returns the API of a director of a cluster that does not run. dir has its file, its key and its data.
func joined(t *testing.T, dir, text string) *Server {
	t.Helper()
	return joinedWith(t, dir, text, slog.New(slog.DiscardHandler), prometheus.NewRegistry(), false)
}

// joinedWith is like joined. If checked is set, the controller uses the health checks, which the caller must run, and role hooks run.
func joinedWith(t *testing.T, dir, text string, log *slog.Logger, reg *prometheus.Registry, checked bool) *Server {
	t.Helper()
	return joinedOn(t, dir, text, log, reg, checked, kerneltest.New("lo", "eth0"), &tableKernel{})
}

// joinedOn is like joinedWith, with the kernels of the controller and of the API.
func joinedOn(t *testing.T, dir, text string, log *slog.Logger, reg *prometheus.Registry, checked bool, k *kerneltest.Kernel,
	table apiKernel) *Server {
	t.Helper()
	clustertest.WriteKey(t, filepath.Join(dir, "key"))
	path := filepath.Join(dir, "d.yaml")
	filetest.Write(t, path, text)
	file, err := spec.Load(path)
	if err != nil {
		t.Fatal(err)
	}
	eventLog := events.NewLog(log)
	announcer, err := arp.NewAnnouncer(arp.Options{Log: log})
	if err != nil {
		t.Fatal(err)
	}
	member, err := director.OpenCluster(director.ClusterOptions{File: file, Path: path, DataDir: filepath.Join(dir, "data"), Kernel: k,
		Event: eventLog.Send, Log: log, Registry: reg})
	if err != nil {
		t.Fatal(err)
	}
	planned := siteview.NewPlannedWork(member.Node, member.Served)
	checks := health.New(health.Options{Prober: loopbackProber{}, Log: log,
		Event: func(e health.Event) { eventLog.Health(e, planned.ExpectsDown) }})
	o := director.Options{Health: checks, Announce: announcer.AnnounceNow, Offline: true, Table: table.Services,
		Controller: controller.Options{Kernel: k}}
	if checked {
		o.Controller.Health, o.Controller.Log, o.Controller.Registry = checks, log, reg
		o.Announce = func(...netip.Addr) {}
	}
	d, err := director.New(member, o)
	if err == nil {
		err = d.Node.Listen()
	}
	if err != nil {
		t.Fatal(err)
	}
	notifications, err := events.NewNotifications(file, eventLog, d.Spokesman, notify.Options{Log: log, Registry: reg})
	if err != nil {
		t.Fatal(err)
	}
	hooks := rolehook.New(rolehook.Options{
		Groups: d.Settings.Groups, Hooks: file.RoleHooks, Await: d.RoleWatch.Await,
		Stopping: func() bool { return t.Context().Err() != nil }, KeepsVIPs: func() bool { return false },
		Report: func(level slog.Level, _, text string) { eventLog.Add(level, notifyconf.RoleHook, "%s", text) },
	})
	if checked {
		runtest.Start(t, hooks.Run)
	}
	files := hostfiles.New(hostfiles.Options{Node: d.Node, Membership: d.Membership, Specification: d.Specification,
		ProbeLoad: checks.ProbeLoad, Events: eventLog, Log: log})
	keys := keyshare.NewDirector(keyshare.Options{Node: d.Node, Now: lease.Now, Log: log, Policy: file.Spec.TicketPolicy,
		Active: func() (uint64, bool) { return 1, true }})
	view := siteview.New(siteview.Options{Director: siteview.PartsOf(d), Planned: planned, Hooks: hooks,
		Health: checks, Notifications: notifications, Files: files,
		Tickets: keys, Unfenced: file.Cluster != nil})
	banStore, err := bans.Open(dir)
	if err != nil {
		t.Fatal(err)
	}
	served := func() *spec.Spec { return d.Served.Load().Spec }
	banned := bans.New(bans.Options{Store: banStore, Node: d.Node, Directors: d.Membership.Directors, Peers: d.Membership.Peers,
		Supported: func(force bool) error { return d.Supports(speckeys.Bans, force) }, Specification: served, Log: log,
		Event: func(text string) { eventLog.Add(slog.LevelInfo, notifyconf.Ban, "%s", text) }})
	connections := clienttable.TableAt(filepath.Join(dir, "ip_vs_conn"))
	connected := clienttable.New(clienttable.Options{Table: connections, Services: table.Services, Node: d.Node,
		Specification: served, Receives: d.Controller.Receives, Directors: d.Membership.Directors, Peers: d.Membership.Peers})
	s := New(PartsOf(d), eventLog, Options{Config: path, Apply: table.Apply, View: view, Files: files, Tickets: keys, Health: checks,
		Timeouts: timeouts.New(table, d.Specification, d.Node, eventLog, log), Notifications: notifications,
		Bans: banned, Connected: connected,
		Rollout: rollout.New(rollout.Options{Node: d.Node, Specification: d.Specification, Verdict: view.Verdict, Services: view.Services,
			Expand: d.Members.With, Absent: d.AbsentServers,
			Event: func(level slog.Level, text string) { eventLog.Add(level, "spec", "%s", text) }})})
	return s
}

// whole returns the director whose parts a server uses.
func (s *Server) whole() *director.Director { return s.director.Operator.(*director.Director) }

// keyServer is the API of d1 in a cluster with d2 and another node.
type keyServer struct {
	*Server
	t          *testing.T
	net        clustertest.Network
	d1, third  *cluster.Node
	old, fresh string // fingerprints of the key in use, and of another one
}

// freshKey is the key that operators add.
const freshKey = "fedcba9876543210"

func newKeyServer(t *testing.T, third string, role cluster.Role) *keyServer {
	t.Helper()
	s := &keyServer{t: t, old: keyring.Fingerprint(gossiptest.Key), fresh: keyring.Fingerprint([]byte(freshKey))}
	s.d1, _ = gossiptest.Join(t, &s.net, "d1", cluster.Director)
	seed := s.d1.Address().String()
	gossiptest.Join(t, &s.net, "d2", cluster.Director, seed)
	s.third, _ = gossiptest.Join(t, &s.net, third, role, seed)
	s.Server = &Server{director: Parts{Operator: new(director.Director), Node: s.d1}, events: events.NewLog(slog.New(slog.DiscardHandler))}
	s.Files = new(hostfiles.Sharer)
	s.until(cluster.Alive)
	return s
}

// until waits until d1 sees the third node in a state.
func (s *keyServer) until(state cluster.State) {
	s.t.Helper()
	polltest.Until(s.t, fmt.Sprintf("%s is %s", s.third.Name(), state), func() bool {
		m, ok := s.d1.Member(s.third.Name())
		return ok && m.State == state && len(s.d1.Members()) == 3 && (state != cluster.Alive || len(s.third.Members()) == 3)
	})
}

// ask requests an operation on some nodes, or all, and checks the beginning of the response.
func (s *keyServer) ask(op, key, nodes, want string) {
	s.t.Helper()
	body := fmt.Sprintf(`{"op":%q,"key":%q,"nodes":[%s]}`, op, key, nodes)
	status, got := request(s.HandlerWithoutPage(prometheus.NewRegistry()), "POST", "/v1/keys", body)
	if got = fmt.Sprintf("%d %s", status, got); !strings.HasPrefix(got, want) {
		s.t.Errorf("%s %s:\ngot  %s\nwant %s", op, key, got, want)
	}
}

// A node that joined with an old key does not get the new one, and is excluded when the old key is removed.
func TestKeysForInvitedNodesOnly(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newKeyServer(t, "x", cluster.Witness)
		both := func(keys string) string {
			return fmt.Sprintf(`200 [{"node":"d1","keys":[%[1]s]},{"node":"d2","keys":[%[1]s]}`, keys)
		}
		b64 := base64.StdEncoding.EncodeToString([]byte(freshKey))
		s.ask("add", b64, `"d2","d3"`, `400 {"error":"nothing was changed: \"d3\" is not the name of a live node`)
		s.ask("add", b64, `"d2"`, both(fmt.Sprintf("%q,%q", s.old, s.fresh)))
		if states, err := s.third.Keys(t.Context()); err != nil || len(states) != 3 || states[2].Node != "x" || len(states[2].Keys) != 1 {
			t.Errorf("keys of x: %v, %v", states, err)
		}
		s.ask("use", s.fresh, "", `400 {"error":"nothing was changed: the key `+s.fresh+` is missing on x`)
		s.ask("use", s.fresh, `"d1","d2"`, both(fmt.Sprintf("%q,%q", s.fresh, s.old)))
		s.ask("remove", s.old, `"d1","d2"`, both(fmt.Sprintf("%q", s.fresh)))
		s.until(cluster.Failed)
	})
}

// standalone returns the API of a standalone director that does not run. Its controller uses the kernel k, and its API table.
func standalone(t *testing.T, text string, k *kerneltest.Kernel, table apiKernel) *Server {
	t.Helper()
	return joinedOn(t, t.TempDir(), text, slog.New(slog.DiscardHandler), prometheus.NewRegistry(), false, k, table)
}

// A key operation is rejected, or its result is reported for each node, so that no remaining key is believed to be removed.
func TestKeys(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newKeyServer(t, "web1", cluster.RealServer)
		const hint = ` (drover keys list shows the keys of each node)"}`
		all := func(keys string) string {
			return fmt.Sprintf(`200 [{"node":"d1","keys":[%[1]s]},{"node":"d2","keys":[%[1]s]},{"node":"web1","keys":[%[1]s]}]`, keys)
		}
		s.ask("remove", "0123456789abcdef", "", `400 {"error":"nothing was changed: no node has the key 0123456789abcdef`+hint)
		s.ask("use", s.fresh, "", `400 {"error":"nothing was changed: no node has the key `+s.fresh+hint)
		s.ask("remove", s.old, "", `400 {"error":"nothing was changed: the key `+s.old+` is in use on d1, d2, web1: use another first`+hint)
		s.ask("add", base64.StdEncoding.EncodeToString([]byte(freshKey)), "", all(fmt.Sprintf("%q,%q", s.old, s.fresh)))
		s.ask("use", s.fresh, "", all(fmt.Sprintf("%q,%q", s.fresh, s.old)))
		s.net.Split("web1")
		s.until(cluster.Failed)
		two := fmt.Sprintf(`[{"node":"d1","keys":[%[1]q]},{"node":"d2","keys":[%[1]q]}`, s.fresh)
		s.ask("remove", s.old, "", "200 "+two+`,{"node":"web1","down":true}]`)
		s.ask("list", "", "", "200 "+two+"]")
		want := "1 keys remove of a key: refused: nothing was changed: no node has the key 0123456789abcdef"
		if got := eventTexts(s.events.After(t.Context(), 0)); !strings.HasPrefix(got, want+", 2 ") || !strings.HasSuffix(got, ", 4 keys add of a key: on 3 of 3 nodes, 5 keys use of a key: on 3 of 3 nodes, 6 keys remove of a key: on 2 of 2 nodes") {
			t.Errorf("events: %s", got)
		}
	})
}
