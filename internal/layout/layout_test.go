package layout

import (
	"bytes"
	"encoding/json"
	"errors"
	"io"
	"os/exec"
	"strings"
	"testing"
)

const module = "github.com/drover-lb/drover/"

// rules has the permitted imports within the module for each directory and everything below it. Directories
// without a row may not import other packages of the module. The longest matching row applies.
var rules = []struct {
	folder string
	may    []string
	reason string
}{
	{"conf", []string{"internal/plaintext", "internal/spelling"}, "a leaf: strict YAML with positions"},
	{"cluster/election", nil, "a pure leaf: messages and ticks in, messages and roles out"},
	{"sysctl", nil, "a leaf: kernel settings with reasons"},
	{"ipvs", nil, "a leaf that other modules can import too: the kernel's IPVS"},
	{"ipvs/ipvsadm", []string{"ipvs"}, "prints what ipvs reads"},
	{"ipvs/ipvsadm/dropin", []string{"ipvs", "ipvs/ipvsadm", "internal/plaintext"}, "ipvsadm on what ipvs reads and writes"},
	{"arp", []string{"arp", "internal/dump"}, "frames and announcements, independent of clusters"},
	{"cluster/replica", nil, "a leaf: the order of opaque documents, and their files"},
	{"cluster/lease", []string{"cluster/election", "internal/boottime"}, "runs the election with a given clock and network"},
	{"cluster/keyring", []string{"internal/atomicfile", "internal/plaintext"}, "a leaf: keys and their file, without gossip"},
	{"cluster", []string{"cluster/clustertest", "cluster/keyring"}, "a leaf on memberlist: gossip is independent of directors and servers"},
	{"cluster/settings", []string{"conf"}, "a leaf: the mapping that the files of all daemons share"},
	{"controller/spec", []string{"distributor/config", "conf", "ipvs", "cluster/settings", "notify/sink", "web/settings", "speaker/settings",
		"tickets", "controller/spec/internal",
		"internal/iprange"}, "pure: the desired state"},
	{"controller/spec/edit", []string{"controller/spec", "conf", "ipvs", "internal/plaintext"}, "pure: changes of the text of a specification"},
	{"controller/plan", []string{"controller/spec", "ipvs", "ipvs/ipvsadm"}, "pure: the difference between tables"},
	{"controller/adapt", nil, "pure: loads in, factors of weights out"},
	{"controller/drain", []string{"controller/spec"}, "pure: how far drains are"},
	{"controller/importer", []string{"controller/importer", "internal/importer", "controller/spec", "distributor/config", "ipvs", "conf",
		"internal/plaintext"}, "the released types that importers share, and deprecated names of internal/importer"},
	{"internal/importer", []string{"internal/importer", "controller/importer", "controller/spec", "conf", "ipvs", "ipvs/ipvsadm/dropin",
		"internal/plaintext", "internal/certfile", "distributor/config", "distributor/passwords"},
		"pure but for the files that it reads: other formats in, Drover's out"},
	{"internal/importer/importtest", []string{"internal/importer", "internal/filetest", "distributor/config", "distributor/route"},
		"matches requests in the result of an import"},
	{"controller/owned", []string{"ipvs", "sysctl"}, "a leaf: what is a director's own, on disk"},
	{"controller", []string{"controller", "conf", "ipvs", "sysctl", "internal/program", "internal/plaintext", "internal/dump",
		"internal/risefall", "internal/exhausted", "internal/controller"}, "declares interfaces for what it needs from its siblings"},
	{"internal/controller/conntable", []string{"controller/kernel", "controller/owned", "controller/spec", "ipvs"},
		"compares the kernel's connections with lists, wherever they come from"},
	{"notify/sink", []string{"conf"}, "a leaf: the recipients in a configuration file"},
	{"notify", []string{"notify/sink", "internal/program", "internal/plaintext"}, "sends notifications; independent of directors"},
	{"web/settings", []string{"conf"}, "a leaf: the listeners for pages and metrics in a configuration file"},
	{"web/trends", nil, "a leaf: numbers in, a day of them out"},
	{"internal/apiconn", []string{"internal/plaintext"}, "connects the public client, and reads its credentials"},
	{"client", []string{"internal/admin", "internal/apiconn", "internal/plaintext"},
		"public, and imported by other modules: only the standard library"},
	{"web", []string{"web/settings", "web/trends", "internal/origin", "internal/plaintext", "internal/access"},
		"shows the responses of daemons, which its caller provides"},
	{"realserver", []string{"realserver", "conf", "sysctl", "arp/frame", "cluster/settings", "internal/atomicfile", "internal/program", "internal/dump"}, "arp/frame and cluster/settings are pure leaves; declares interfaces for what it needs from its siblings"},
	{"realserver/local", []string{"internal/sockdiag", "internal/dump"}, "lists the sockets of this host"},
	{"distributor/check", []string{"distributor/config", "internal/exhausted", "internal/plaintext", "internal/risefall"}, "the health of real servers, which it reports to the load balancer"},
	{"speaker/settings", []string{"conf"}, "a leaf: the routers in a configuration file"},
	{"speaker", []string{"speaker", "internal/plaintext", "internal/hostaddr"},
		"advertises the routes that it receives; independent of directors"},
	{"lab/uml", nil, "boots kernels; independent of clusters"},
	{"lab/topology", []string{"internal/dump"}, "builds hosts; independent of the programs on them"},
	{"lab/probe", []string{"arp"}, "measures from outside"},
	{"lab", []string{"lab", "conf", "ipvs", "controller/plan", "internal/sysmon"}, "runs the programs, not their packages"},
	{"internal", nil, "leaves"},
	{"internal/admin", nil, "a leaf: the contract between daemons and their operators"},
	{"internal/access", []string{"internal/certfile", "internal/plaintext"}, "users, their files and the audit trail; independent of daemons"},
	{"internal/history", []string{"cluster/replica", "controller/spec", "internal/plaintext"},
		"pure: what the versions of a specification mean"},
	{"internal/hostaddr", nil, "a leaf: the addresses of this host"},
	{"internal/iprange", nil, "a leaf: ranges of addresses"},
	{"internal/listdiff", nil, "a leaf: the changed part of a list"},
	{"internal/kubesettings", []string{"conf", "internal/iprange"}, "a leaf: the file of drover-kubernetes"},
	{"internal/program", []string{"internal/plaintext"}, "runs external programs, and reports their first line"},
	{"internal/tcpsockets", []string{"internal/sockdiag"}, "ends the connections of other programs"},
	{"internal/webdriver", []string{"internal/nettest"}, "controls a browser in tests"},
	{"internal/gossip", []string{"cluster", "internal/admin", "internal/version"}, "messages between nodes; independent of their processing"},
	{"bench", []string{""}, "measures everything"},
	{"examples", []string{"lab"}, "runs the labs"},
	{"director", []string{"arp", "cluster", "controller", "ipvs", "notify", "speaker",
		"internal/admin", "internal/gossip", "internal/plaintext", "internal/program", "internal/risefall",
		"internal/history", "internal/speckeys", "internal/controller/conntable", "director/internal", "internal/tcpsockets",
		"internal/hostaddr"},
		"joins the election and the replicated specification with the reconcile loop"},
	{"cmd", []string{""}, "joins everything"},
}

type pkg struct {
	ImportPath, Name, Doc              string
	Imports, TestImports, XTestImports []string
}

func packages(t *testing.T) []pkg {
	t.Helper()
	cmd := exec.Command("go", "list", "-json=ImportPath,Name,Doc,Imports", "../../...")
	var stderr bytes.Buffer
	cmd.Stderr = &stderr
	out, err := cmd.Output()
	if err != nil {
		t.Fatalf("go list: %v: %s", err, stderr.String())
	}
	var pkgs []pkg
	for dec := json.NewDecoder(bytes.NewReader(out)); ; {
		var p pkg
		if err := dec.Decode(&p); errors.Is(err, io.EOF) {
			break
		} else if err != nil {
			t.Fatal(err)
		}
		if !below(strings.TrimPrefix(p.ImportPath, module), "build") {
			pkgs = append(pkgs, p)
		}
	}
	if len(pkgs) < 10 {
		t.Fatalf("go list found only %d packages", len(pkgs))
	}
	return pkgs
}

// below reports whether folder is root or below it; root "" is the module.
func below(folder, root string) bool {
	return root == "" || folder == root || strings.HasPrefix(folder, root+"/")
}

func TestImportsFollowTheLayout(t *testing.T) {
	for _, p := range packages(t) {
		folder := strings.TrimPrefix(p.ImportPath, module)
		best := -1
		for i, r := range rules {
			if below(folder, r.folder) && (best < 0 || len(r.folder) > len(rules[best].folder)) {
				best = i
			}
		}
		if best < 0 {
			t.Errorf("%s: no rule for its imports: add one", folder)
			continue
		}
		for _, imp := range p.Imports {
			to, own := strings.CutPrefix(imp, module)
			if !own || to == folder {
				continue
			}
			ok := strings.HasPrefix(to, "internal/") && below(folder, "cmd") ||
				to == "internal/wakeup" || to == "internal/secrets" || to == "internal/prefixtree" || to == "internal/listdiff" ||
				to == "internal/checksum"
			for _, may := range rules[best].may {
				ok = ok || below(to, may) && (may != "ipvs" || to == "ipvs" || below(folder, "cmd"))
			}
			if !ok {
				t.Errorf("%s imports %s, but %s: %s", folder, to, rules[best].folder, rules[best].reason)
			}
		}
	}
}

func TestEveryPackageHasDescription(t *testing.T) {
	for _, p := range packages(t) {
		prefix := "Package " + p.Name + " "
		if p.Name == "main" {
			prefix = "Command " + p.ImportPath[strings.LastIndex(p.ImportPath, "/")+1:] + " "
		}
		if !strings.HasPrefix(p.Doc, prefix) {
			t.Errorf("%s: its documentation must start with %q, but is %q", p.ImportPath, prefix, p.Doc)
		}
	}
}
