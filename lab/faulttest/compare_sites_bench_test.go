//go:build kernel && bench

package faulttest

import (
	"encoding/json"
	"fmt"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"

	"github.com/goccy/go-yaml"

	"github.com/drover-lb/drover/internal/testutil/filetest"
)

// comparedSite is a site as a user of a release would set it up, with the events that concern it.
type comparedSite struct {
	name, kind string
	// configure writes the files of all hosts.
	configure  func(*trialSite)
	persistent bool
	closes     bool // its servers have no keep-alive
	paged      bool // cells that have the whole site also have a pager

	victims         []victims // the first has the pool for events of the whole site
	faults, routine []*disturbance
	workDuringFault []*disturbance // routine work that does not wait for a healthy site
}

func (s *comparedSite) poolSize() int { return s.victims[0].servers }

// hasExtraHosts reports whether a server can have a host of its own, which needs no daemon.
func (s *comparedSite) hasExtraHosts() bool { return s.kind == noAgents || s.kind == distributed }

var (
	healthFaults   = []*disturbance{pageFails, pageIsSlow, appFails}
	checkedFaults  = []*disturbance{portCloses, appHangs, pageFails, pageIsSlow, appFails, linkDrops, powerFails}
	directorFaults = tableRows("holder-loses-power", "holder-cut-off", "holder-hangs", "holder-killed", "standby-cut-off",
		"port-blocked-on-holder", "switch-fails")
	directorRoutine = append(tableRows("rolling-upgrade", "promote", "maintenance", "holder-stops", "holder-pauses"),
		routineWork("reload", func(s *trialSite) { reloadDaemons(s.directors()...) }))
	// If the failed server has the third vote, or is on the standby of a floating address, the right result can be a refusal.
	workOnDirectors = []*disturbance{
		routineWork("holder-is-upgraded", func(s *trialSite) { s.upgradeUnlessRefused(s.active) }),
		routineWork("standby-is-promoted", func(s *trialSite) { // so that another director ends the incident
			_, text := s.standby.drover("", "promote", s.standby.name)
			s.log.logf("fault", "%s", text)
		}),
	}
)

var comparedSites = []*comparedSite{
	{name: "quick-start", kind: quickStart, configure: (*trialSite).initQuickStart, paged: true,
		victims: []victims{oneOfThree, allOfThree},
		faults:  slices.Concat(checkedFaults, directorFaults, tableRows("agents-killed")),
		routine: slices.Concat(directorRoutine, tableRows("deployment", "agents-restart-in-turn")), workDuringFault: workOnDirectors},
	{name: "no-agents", kind: noAgents, configure: (*trialSite).initWithoutAgents, paged: true,
		victims: []victims{oneOfThree, allOfThree, onlyServer},
		faults:  slices.Concat(checkedFaults, directorFaults),
		routine: slices.Concat(directorRoutine, tableRows("deployment")), workDuringFault: workOnDirectors},
	{name: "persistence", kind: quickStart, configure: (*trialSite).initQuickStart, persistent: true,
		victims: []victims{oneOfThree, allOfThree},
		faults:  slices.Concat(checkedFaults, tableRows("holder-loses-power")),
		routine: tableRows("rolling-upgrade", "deployment")},
	{name: "floating-pair", kind: floatingPair, configure: (*trialSite).initFloatingPair, paged: true,
		victims: []victims{activeHost, bothHosts},
		faults:  slices.Concat([]*disturbance{portCloses, appHangs}, directorFaults),
		routine: directorRoutine, workDuringFault: workOnDirectors},
	distributorSite(comparedSite{name: "distributor-http1", configure: func(s *trialSite) { s.writeDistributor("http") }}, healthFaults),
	distributorSite(comparedSite{name: "distributor-h2c", configure: func(s *trialSite) { s.writeDistributor("h2c") }}, healthFaults),
	distributorSite(comparedSite{name: "haproxy-http1", configure: func(s *trialSite) { s.importHAProxy("") }}, healthFaults),
	distributorSite(comparedSite{name: "haproxy-h2c", configure: func(s *trialSite) { s.importHAProxy("proto h2") }}, healthFaults),
	distributorSite(comparedSite{name: "nginx-http1", configure: func(s *trialSite) { s.importNginx("proxy_pass http") }, closes: true}, nil),
	distributorSite(comparedSite{name: "nginx-h2c", configure: func(s *trialSite) { s.importNginx("grpc_pass grpc") }}, nil),
}

// distributorSite completes a site with the events of all distributors, and with the faults that only its checks notice.
func distributorSite(s comparedSite, checked []*disturbance) *comparedSite {
	s.kind, s.victims, s.routine = distributed, []victims{oneOfThree, onlyServer}, distributorRoutine
	s.workDuringFault = []*disturbance{distributorReload, distributorUpgrade}
	s.faults = append([]*disturbance{portCloses, appHangs, requestsFail, requestsDrop, requestsLag, workersDie, linkDrops, powerFails,
		nameIsMissing, nameServerFails, nameServerHangs, containerStops, addressIsReused}, checked...)
	return &s
}

// mapping is a YAML mapping.
type mapping = map[string]any

// generate runs drover of the release that gives the files, on the first host, and returns its output.
func (s *trialSite) generate(args ...string) string {
	var stdout, stderr strings.Builder
	cmd := exec.CommandContext(s.ctx, filepath.Join(s.side.files, "drover"), args...)
	cmd.Dir, cmd.Stdout, cmd.Stderr = s.machines[0].dir, &stdout, &stderr
	s.must(s.machines[0].machine.Start(cmd))
	if err := cmd.Wait(); err != nil {
		s.t.Fatalf("drover %s: %v: %s", strings.Join(args, " "), err, &stderr)
	}
	return stdout.String()
}

// parse returns the values of a file that a release has given, and records them.
func (s *trialSite) parse(name, text string) (values mapping) {
	s.must(yaml.Unmarshal([]byte(text), &values))
	s.files[name] = s.format(values)
	return values
}

func (s *trialSite) format(values mapping) string {
	text, err := json.MarshalIndent(values, "", " ")
	s.must(err)
	return string(text)
}

// initCluster runs drover init, installs the files of each host, and returns the specification.
func (s *trialSite) initCluster(args ...string) (specification mapping) {
	out := s.machines[0].path("drover-cluster")
	s.generate(slices.Concat([]string{"init", "--directors", hostList(s.directors())}, args, []string{out})...)
	for _, h := range s.members {
		if !h.director && !s.hasAgents() {
			continue
		}
		dir, name := filepath.Join(out, h.address.String()), h.program()+".yaml"
		file := s.parse(h.name+"/"+name, filetest.Read(s.t, filepath.Join(dir, name)))
		if h.director {
			director := file["director"].(mapping)
			director["socket"] = h.path("socket")
			if s.pager != nil {
				director["notify"] = append(s.recipients.sinks(h), s.pager.sink)
			}
			if s.workloads[0].cell.uses(uplinksFail) {
				cluster := file["cluster"].(mapping)
				cluster["trackers"] = append(cluster["trackers"].([]any),
					mapping{"name": "uplink", "user": "root", "command": []string{"/usr/bin/test", "!", "-e", h.path("no-uplink")}})
			}
		}
		filetest.Write(s.t, h.path("etc/"+name), s.format(file))
		s.must(os.WriteFile(h.path("etc/cluster.key"), []byte(filetest.Read(s.t, filepath.Join(dir, "cluster.key"))), 0o600))
	}
	return s.parse("site.yaml", filetest.Read(s.t, filepath.Join(out, s.machines[0].address.String(), "site.yaml")))
}

func hostList(hosts []*host) string {
	var list []string
	for _, h := range hosts {
		list = append(list, fmt.Sprint(h.name, "=", h.address))
	}
	return strings.Join(list, ",")
}

// copyService replaces the service of drover init with a copy for each workload.
func (s *trialSite) copyService(specification mapping, adapt func(service mapping, w *workload)) {
	var services []mapping
	for _, w := range s.workloads {
		service := maps.Clone(specification["services"].([]any)[0].(mapping))
		service["name"], service["port"] = w.name, w.port
		adapt(service, w)
		services = append(services, service)
	}
	specification["services"] = services
	s.desired = s.format(specification)
}

func (s *trialSite) initQuickStart() {
	s.copyService(s.initCluster("--vip", vip, "--servers", hostList(s.backends)), func(service mapping, w *workload) {
		if w.cell.site.persistent {
			service["persistence"] = "10m"
		}
	})
}

// initWithoutAgents lists the servers in the service of the quick start.
func (s *trialSite) initWithoutAgents() {
	first := s.machines[0]
	s.generate("init", "--vip", vip, "--directors", hostList(s.directors()), "--servers", hostList(s.backends), "template")
	template := filetest.Read(s.t, first.path("template/"+first.address.String()+"/site.yaml"))
	specification := s.parse("template", template)
	s.copyService(specification, func(service mapping, w *workload) {
		var servers []mapping
		for _, v := range w.servers {
			servers = append(servers, mapping{"name": v.host.name, "address": v.host.address})
		}
		delete(service, "pool")
		service["real_servers"] = servers
	})
	filetest.Write(s.t, first.path("from.yaml"), s.desired)
	s.desired = s.format(s.initCluster("--from", "from.yaml"))
}

func (s *trialSite) initFloatingPair() {
	s.desired = s.format(s.initCluster("--floating", "--vip", vip+"/16", "--mode", "priority", "--port", fmt.Sprint(crowdPort)))
}

// writeDistributor writes the pools of the manual's example.
func (s *trialSite) writeDistributor(protocol string) {
	var listeners, pools, routes []mapping
	for _, w := range s.workloads {
		var servers []string
		for _, v := range w.listed() {
			servers = append(servers, v.address())
		}
		listeners = append(listeners, mapping{"address": "0.0.0.0", "port": w.port})
		pools = append(pools, mapping{"name": w.name, "protocol": protocol, "checks": "http", "real_servers": servers})
		routes = append(routes, mapping{"listener": w.port, "pool": w.name})
	}
	s.installDistributor(s.format(mapping{"listeners": listeners, "pools": pools, "routes": routes}))
}

func (s *trialSite) importNginx(pass string) {
	text := "events {}\nhttp {\n"
	for _, w := range s.workloads {
		text += fmt.Sprintf("upstream %s {\n", w.name)
		for _, v := range w.listed() {
			text += fmt.Sprintf("  server %s;\n", v.address())
		}
		text += fmt.Sprintf("}\nserver { listen %d; location / { %s://%s; } }\n", w.port, pass, w.name)
	}
	s.importFile("nginx", text+"}\n")
}

func (s *trialSite) importHAProxy(serverOptions string) {
	text := "resolvers dns\n  parse-resolv-conf\n" +
		"defaults\n  mode http\n  timeout connect 5s\n  timeout client 60s\n  timeout server 60s\n  option httpchk GET /\n"
	for _, w := range s.workloads {
		text += fmt.Sprintf("listen %s\n  bind :%d\n", w.name, w.port)
		for _, v := range w.listed() {
			text += fmt.Sprintf("  server %s %s check resolvers dns %s\n", v.name, v.address(), serverOptions)
		}
	}
	s.importFile("haproxy", text)
}

func (s *trialSite) importFile(peer, text string) {
	filetest.Write(s.t, s.machines[0].path(peer+".conf"), text)
	s.installDistributor(s.generate("import", peer, peer+".conf"))
}

func (s *trialSite) installDistributor(text string) {
	h, file := s.machines[0], s.parse("distributor.yaml", text)
	settings := mapping{"socket": h.path("socket")}
	if given, ok := file["distributor"].(mapping); ok {
		maps.Copy(settings, given)
	}
	file["distributor"] = settings
	filetest.Replace(s.t, h.path("etc/distributor.yaml"), s.format(file))
}
