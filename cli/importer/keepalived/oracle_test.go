package keepalived

import (
	"flag"
	"fmt"
	"maps"
	"net/netip"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/drover-lb/drover/api/spec"
	"github.com/drover-lb/drover/cli/importer"
	"github.com/drover-lb/drover/internal/conf/checks"
	"github.com/drover-lb/drover/internal/testutil/tooltest"
	"github.com/drover-lb/drover/ipvs"
)

var (
	oracleFiles = flag.Int("files", 200, "number of generated files to compare with keepalived")
	oracleSeed  = flag.Uint64("seed", 1, "seed of the first generated file")
)

// isolated is set in the environment of a test that has its own network namespace, without a route out.
const isolated = "DROVER_TEST_ISOLATED"

// The import must have the VIPs, services and servers that keepalived prints. Notes on skipped lines excuse no difference; only the few
// that state one do.
//
//test:soak-import -files 10000
func TestImportAgreesWithKeepalived(t *testing.T) {
	if testing.Short() {
		t.Skip("starts keepalived for each file")
	}
	keepalived := tooltest.Path(t, "keepalived")
	if os.Getenv(isolated) == "" {
		runIsolated(t)
		return
	}
	acceptIPVSCalls(t)
	onThisHost(t)
	version := InstalledVersion(t.Context())
	counts := map[string]int{}
	for seed := *oracleSeed; seed < *oracleSeed+uint64(*oracleFiles) && counts["different"] < 10; seed++ {
		dir, files := t.TempDir(), generate(seed)
		writeFiles(t, dir, files)
		r, err := Read(filepath.Join(dir, "keepalived.conf"), Options{ID: "lb1", Installed: func() Version { return version }})
		limit := time.Minute
		if err != nil { // keepalived expands a definition that refers to itself forever
			limit = 10 * time.Second
		}
		lines, started := dump(t, keepalived, dir, limit)
		verdict, differences := compareWithDump(r, err, lines, started)
		if len(differences) > 0 && hasNote(r, "without a {") && corruptsMemory(t, keepalived, dir) {
			verdict, differences = "undefined in keepalived", nil
		}
		counts[verdict]++
		if len(differences) > 0 {
			t.Errorf("-seed %d -files 1:\n%s", seed, strings.Join(differences, "\n"))
		}
		if *oracleFiles == 1 {
			t.Logf("%v\n%s", files, strings.Join(lines, "\n"))
		}
		_ = os.RemoveAll(dir)
	}
	t.Logf("keepalived %s: %v", version, counts)
	if counts["same"] < *oracleFiles/2 {
		t.Errorf("too few files were compared: %v", counts)
	}
}

// runIsolated runs the current test again in new namespaces, with the interfaces eth0 and eth1.
func runIsolated(t *testing.T) {
	t.Helper()
	unshare := tooltest.Path(t, "unshare")
	if out, err := exec.CommandContext(t.Context(), unshare, "-rn", "true").CombinedOutput(); err != nil {
		tooltest.Missing(t, "this host allows no namespaces: %s", out)
	}
	const setup = `"$0" link add eth0 up type veth peer name eth1 && "$0" link set eth1 up && "$0" address add 10.0.0.5/24 dev eth0 && ` +
		`exec "$@"`
	cmd := exec.CommandContext(t.Context(), unshare, "-rn", "sh", "-c", setup, tooltest.Path(t, "ip"), os.Args[0], "-test.v",
		"-test.run=^"+t.Name()+"$", fmt.Sprint("-files=", *oracleFiles), fmt.Sprint("-seed=", *oracleSeed))
	cmd.Env = append(os.Environ(), isolated+"=1")
	out, err := cmd.CombinedOutput()
	t.Logf("%s", out)
	if err != nil {
		t.Fatal(err)
	}
}

// facts describe what a load balancer serves. The first word of a key is its kind.
type facts map[string]string

// add keeps the first value of a key, as the kernel does.
func (f facts) add(key, format string, args ...any) {
	if _, known := f[key]; !known {
		f[key] = fmt.Sprintf(format, args...)
	}
}

// stated has the notes that state a difference, by the kinds of facts that they excuse. None excuses a VIP, a service or a
// server.
var stated = map[string]*regexp.Regexp{
	"sorry": regexp.MustCompile(`without checks, no real server is ever down|its other settings are ignored`),
	"checks": regexp.MustCompile(`left out: .*: uri: |checked like|checks are dropped|disables them|the import ignores it|it cannot ` +
		`start|is ` +
		`used: must ` +
		`be|need a connect_port`),
	"tracker": regexp.MustCompile(`disables them|it cannot start|is used: must be`),
}

var (
	unknownInterface = regexp.MustCompile(`interface .* doesn't exist`)
	// After an invalid address without a {, keepalived applies the following lines to memory that it has not allocated for them.
	corrupts = regexp.MustCompile(`Invalid (real|virtual) server .*\n.*Missing '\{'`)
)

// corruptsMemory reports whether the checker process logs the two lines of corrupts in a row. It runs keepalived without the VRRP process,
// whose lines could come between them.
func corruptsMemory(t *testing.T, keepalived, dir string) bool {
	t.Helper()
	lines, _ := dump(t, keepalived, dir, time.Minute, "--check")
	lines = slices.DeleteFunc(lines, mainProcessLine.MatchString)
	return corrupts.MatchString(strings.Join(lines, "\n"))
}

// mainProcessLine matches what the main process logs while the checker reads the file.
var mainProcessLine = regexp.MustCompile(`^(Starting Healthcheck child|Startup complete)`)

func hasNote(r *importer.Result, text string) bool {
	return r != nil && strings.Contains(fmt.Sprint(r.Report), text)
}

func compareWithDump(r *importer.Result, err error, lines []string, started bool) (verdict string, differences []string) {
	if slices.Contains(lines, hangs) {
		if err != nil {
			return "endless in keepalived, and refused", nil
		}
		return "different", lines[max(len(lines)-20, 0):]
	}
	// The import may run on another host, so drover-director --check reports interfaces that do not exist.
	if slices.ContainsFunc(lines, unknownInterface.MatchString) {
		return "unknown interface", nil
	}
	if !started && (err != nil || r.Report.Count(importer.Translated) < len(r.Report)) {
		return "rejected by keepalived", nil
	}
	if !started {
		return "different", append(lines[max(len(lines)-8, 0):], "keepalived does not start, and the import has no note")
	}
	want := dumpFacts(parseDump(lines))
	if err != nil {
		return "different", []string{err.Error()}
	}
	doc, refused := r.Document("keepalived.conf")
	f, err := spec.ParseSpec("site.yaml", doc)
	if err == nil && slices.ContainsFunc(r.Director, func(l string) bool { return strings.HasPrefix(l, "cluster:") }) {
		f, err = parseWithSettings(doc)
	}
	if err != nil {
		return "different", []string{err.Error()}
	}
	got, notes := importFacts(f), fmt.Sprint(r.Report, refused)
	if strings.Contains(notes, "garbles the text") {
		return "garbled by keepalived", nil
	}
	verdict = "same"
	both := maps.Clone(want)
	maps.Copy(both, got)
	for _, key := range slices.Sorted(maps.Keys(both)) {
		kind, _, _ := strings.Cut(key, " ")
		switch {
		case got[key] == want[key]:
		case stated[kind] != nil && stated[kind].MatchString(notes):
			verdict = "stated difference of " + kind
		default:
			differences = append(differences, fmt.Sprintf("%s: keepalived has %q, the import %q", key, want[key], got[key]))
		}
	}
	if len(differences) > 0 {
		return "different", differences
	}
	return verdict, nil
}

func importFacts(f *spec.File) facts {
	out := facts{}
	for _, v := range f.Spec.VIPs {
		out.add("vip "+v.Prefix.Addr().String(), "/%d %s", v.Prefix.Bits(), v.Interface)
	}
	if f.Cluster != nil {
		for _, t := range f.Cluster.Trackers {
			out.add(fmt.Sprintf("tracker %s every %d sec, weight %d, fall %d, rise %d", dumpCommand(t.Command), t.Every/time.Second,
				t.Weight,
				t.Fall, t.Rise), "tracked")
		}
	}
	for i := range f.Spec.Services {
		s := &f.Spec.Services[i]
		out.add("service "+s.Key.String(), "%s %d", s.Scheduler, s.Timeout)
		if d := s.Health.Sorry; d.Addr.IsValid() {
			out.add("sorry "+s.Key.String(), "%s %s", d.Addr, dumpMethod(d))
		}
		for _, d := range s.RealServers {
			name := serverName(s.Key, d.DestKey, d.Forward == ipvs.Masq, s.Timeout > 0)
			out.add("server "+name, "%s weight %d up to %d", dumpMethod(d.Destination), d.Weight, d.Upper)
			var list []string
			for _, c := range s.Checks {
				list = append(list, describeCheck(&c, d.Port))
			}
			out.add("checks "+name, "%s", sortedSet(list))
		}
	}
	return out
}

// serverName identifies a real server. Its port only matters with NAT, and the kernel ignores it in a persistent service without one.
func serverName(service ipvs.Key, d ipvs.DestKey, nat, persistent bool) string {
	keepsPort := !nat || (persistent && service.Port == 0)
	if keepsPort || d.Port == 0 {
		d.Port = service.Port
	}
	return fmt.Sprintf("%s of %s", d, service)
}

func sortedSet(list []string) string {
	return strings.Join(slices.Compact(slices.Sorted(slices.Values(list))), "; ")
}

func dumpCommand(argv []string) string { return "'" + strings.Join(argv, "' '") + "'" }

func dumpMethod(d ipvs.Destination) string {
	if d.TunnelType == ipvs.TunnelGUE {
		return fmt.Sprintf("TUN, type = GUE, port = %d, no checksum", d.TunnelPort)
	}
	return map[ipvs.Forward]string{ipvs.Masq: "NAT", ipvs.DirectRoute: "DR", ipvs.Tunnel: "TUN, type = IPIP"}[d.Forward]
}

func describeCheck(c *spec.Check, port uint16) string {
	text := fmt.Sprintf("every %d us, %d retries", c.Interval.Microseconds(), c.Fall-1)
	if c.Fall > 1 {
		text += fmt.Sprintf(" after %d us", c.Fast.Microseconds())
	}
	if c.Kind == checks.ScriptKind {
		return text + ": " + dumpCommand(strings.Split(c.Script.Command, "\n"))
	}
	if c.Port != 0 {
		port = c.Port
	}
	return fmt.Sprintf("%s: %s %d%s in %f", text, c.Kind, port, c.HTTP.URI, c.Timeout.Seconds())
}

func dumpFacts(d dumped) facts {
	out := facts{}
	for _, instance := range d.instances {
		for _, vip := range instance.fields["vips"] {
			address, link, _ := strings.Cut(vip, " ")
			p, _ := vipPrefix(address)
			out.add("vip "+p.Addr().String(), "/%d %s", p.Bits(), link)
		}
	}
	for _, s := range d.scripts {
		for _, weight := range s.fields["weights"] {
			out.add(fmt.Sprintf("tracker %s every %s, weight %s, fall %s, rise %s", s.get("Command"), s.get("Interval"), weight,
				s.get("Fall"),
				s.get("Rise")), "tracked")
		}
	}
	for _, vs := range d.virtuals {
		for _, key := range d.keys(vs) {
			out.add("service "+key.String(), "%s %s", vs.get("lvs_sched"), append(vs.fields["persistence timeout"], "0")[0])
			if sorry := vs.get("sorry server"); sorry != "" {
				out.add("sorry "+key.String(), "%s %s", endpointOf(sorry).Addr(),
					vs.fields["forwarding method"][len(vs.fields["forwarding method"])-1])
			}
			for _, rs := range vs.parts {
				at, method := endpointOf(rs.name), rs.get("forwarding method")
				name := serverName(key, ipvs.DestKey{Addr: at.Addr(), Port: at.Port()}, method == "NAT",
					!strings.HasSuffix(out["service "+key.String()], " 0"))
				_, upper, _ := strings.Cut(rs.get("connection limit range"), "-> ")
				out.add("server "+name, "%s weight %s up to %s", method, rs.get("initial weight"), upper)
				out.add("checks "+name, "%s", sortedSet(d.checksOf(vs, at, key.Port)))
			}
		}
	}
	return out
}

// keys returns the services of a virtual server.
func (d dumped) keys(vs *record) (keys []ipvs.Key) {
	entries := &record{fields: map[string][]string{}}
	kind, value, _ := strings.Cut(strings.TrimPrefix(vs.name, "VS "), " ")
	switch kind {
	case "GROUP":
		entries = d.groups[slices.IndexFunc(d.groups, func(g *record) bool { return strings.HasPrefix(value, "["+g.name+"]") })]
	case "FWMARK":
		entries.fields["FWMARK"] = []string{value}
	default:
		entries.fields["addresses"] = []string{value}
	}
	for _, text := range entries.fields["FWMARK"] {
		mark, _ := strconv.ParseUint(text, 10, 32)
		family := map[bool]ipvs.Family{false: ipvs.IPv4, true: ipvs.IPv6}[vs.get("Address family") == "inet6"]
		keys = append(keys, ipvs.Key{Family: family, FWMark: uint32(mark)})
	}
	protocol := map[string]ipvs.Protocol{"TCP": ipvs.TCP, "UDP": ipvs.UDP}[vs.get("protocol")]
	for _, text := range entries.fields["addresses"] {
		last := endpointOf(text[strings.Index(text, "-")+1:])
		first := last.Addr()
		if from, _, ranged := strings.Cut(text, "-"); ranged {
			first = netip.MustParseAddr(from)
		}
		for a := first; a.IsValid() && !last.Addr().Less(a); a = a.Next() {
			keys = append(keys, ipvs.Key{Family: ipvs.FamilyOf(a), Protocol: protocol, Addr: a, Port: last.Port()})
		}
	}
	return keys
}

// checksOf describes the checks of a real server like describeCheck.
func (d dumped) checksOf(vs *record, server netip.AddrPort, servicePort uint16) (list []string) {
	kinds := map[string]checks.Kind{"TCP_CHECK": checks.TCP, "HTTP_GET": checks.HTTP, "SSL_GET": checks.HTTPS, "SMTP_CHECK": checks.SMTP,
		"DNS_CHECK": checks.DNS}
	for _, c := range d.checkers {
		service, at, _ := strings.Cut(c.name, " -> ")
		if endpointOf(at) != server || !vs.isNamed(service) {
			continue
		}
		text := fmt.Sprintf("every %s, %s retries", c.get("Delay loop"), c.get("Retries"))
		if delay := c.get("Delay before retry"); delay != "" {
			text += " after " + delay
		}
		method, _, _ := strings.Cut(c.get("Keepalive method"), ",")
		if method == "MISC_CHECK" {
			list = append(list, text+": "+c.get("script"))
			continue
		}
		port, paths := endpointOf(c.get("Dest")).Port(), c.fields["Checked url"]
		if port == 0 { // it cannot connect, and the import takes the port of the service
			port = servicePort
		}
		if paths == nil {
			paths = []string{""}
		}
		for _, path := range paths {
			list = append(list, fmt.Sprintf("%s: %s %d%s in %s", text, kinds[method], port, path, c.get("Timeout")))
		}
	}
	return list
}

// isNamed reports whether the checks of the dump call a virtual server by a name.
func (r *record) isNamed(name string) bool {
	if address, ok := strings.CutPrefix(r.name, "VS VIP "); ok {
		return endpointOf(address) == endpointOf(name) && strings.Contains(name, strings.ToLower(r.get("protocol")))
	}
	return r.name == "VS GROUP "+name || r.name == "VS FWMARK "+strings.TrimPrefix(name, "FWM ")
}
