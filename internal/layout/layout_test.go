//test:pure

package layout

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"io"
	"os"
	"os/exec"
	"strings"
	"sync"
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
	{"conf", []string{"internal/plaintext", "internal/config/spelling"}, "a leaf: strict YAML with positions"},
	{"cluster/election", nil, "a pure leaf: messages and ticks in, messages and roles out"},
	{"sysctl", nil, "a leaf: kernel settings with reasons"},
	{"ipvs", []string{"internal/host/udpsockets"}, "a leaf that other modules can import too: the kernel's IPVS"},
	{"ipvs/ipvsadm", []string{"ipvs"}, "prints what ipvs reads"},
	{"ipvs/ipvsadm/dropin", []string{"ipvs", "ipvs/ipvsadm", "internal/plaintext", "internal/controller/shortcut/counters"},
		"ipvsadm on what ipvs reads and writes"},
	{"arp", []string{"arp", "internal/host"}, "frames and announcements, independent of clusters"},
	{"cluster/replica", []string{"internal/host/atomicfile"}, "a leaf: the order of opaque documents, and their files"},
	{"cluster/lease", []string{"cluster/election", "internal/host"}, "runs the election with a given clock and network"},
	{"cluster/keyring", []string{"internal/host/atomicfile", "internal/plaintext"}, "a leaf: keys and their file, without gossip"},
	{"cluster", []string{"cluster/clustertest", "cluster/keyring"}, "a leaf on memberlist: gossip is independent of directors and servers"},
	{"cluster/settings", []string{"conf"}, "a leaf: the mapping that the files of all daemons share"},
	{"controller/spec", []string{"distributor/config", "conf", "ipvs", "cluster/settings", "notify/sink", "web/settings", "speaker/settings",
		"tickets", "controller/spec/internal",
		"internal/config/iprange"}, "pure: the desired state"},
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
	{"controller", []string{"controller", "conf", "ipvs", "sysctl", "internal/host", "internal/plaintext",
		"internal/risefall", "internal/floor", "internal/controller"}, "declares interfaces for what it needs from its siblings"},
	{"notify/sink", []string{"conf"}, "a leaf: the recipients in a configuration file"},
	{"notify", []string{"notify/sink", "internal/host/program", "internal/plaintext"}, "sends notifications; independent of directors"},
	{"web/settings", []string{"conf"}, "a leaf: the listeners for pages and metrics in a configuration file"},
	{"web/trends", nil, "a leaf: numbers in, a day of them out"},
	{"internal/certfile", []string{"internal/plaintext"}, "a leaf, which the public client needs"},
	{"internal/admin/apiconn", []string{"internal/certfile", "internal/plaintext"}, "connects the public client, and reads its credentials"},
	{"client", []string{"internal/admin", "internal/admin/apiconn", "internal/plaintext"},
		"public, and imported by other modules: only the standard library"},
	{"web", []string{"web/settings", "web/trends", "internal/access/origin", "internal/plaintext", "internal/access"},
		"shows the responses of daemons, which its caller provides"},
	{"realserver", []string{"realserver", "conf", "sysctl", "arp/frame", "cluster/settings", "internal/host"},
		"arp/frame and cluster/settings are pure leaves; declares interfaces for what it needs from its siblings"},
	{"realserver/local", []string{"internal/host/sockdiag"}, "lists the sockets of this host"},
	{"distributor/check", []string{"distributor/config", "internal/host/exhausted", "internal/plaintext", "internal/risefall"},
		"the health of real servers, which it reports to the load balancer"},
	{"speaker/settings", []string{"conf"}, "a leaf: the routers in a configuration file"},
	{"speaker", []string{"speaker", "internal/plaintext", "internal/host"},
		"advertises the routes that it receives; independent of directors"},
	{"lab/uml", nil, "boots kernels; independent of clusters"},
	{"lab/topology", []string{"internal/host/dump"}, "builds hosts; independent of the programs on them"},
	{"lab/probe", []string{"arp", "internal/host"}, "measures from outside"},
	{"lab", []string{"lab", "conf", "ipvs", "controller/plan", "internal/host/sysmon"}, "runs the programs, not their packages"},
	{"internal", nil, "leaves"},
	{"internal/host", []string{"internal/host", "internal/plaintext"}, "this machine; it knows no component"},
	{"internal/config", []string{"internal/config", "internal/host", "internal/plaintext", "conf", "cluster/replica", "controller/spec",
		"distributor/config", "ipvs", "realserver"}, "what files and versions of the specification mean"},
	{"internal/observe", []string{"internal/observe", "internal/host", "internal/admin", "internal/gossip", "internal/plaintext", "cluster",
		"controller", "internal/controller/conntable", "internal/controller/worktime", "doctor", "ipvs", "sysctl"},
		"what clients get; components only depend on requestwatch"},
	{"internal/controller", []string{"internal/controller", "internal/host", "controller/kernel", "controller/owned", "controller/spec",
		"ipvs"},
		"parts of the controller, independent of clusters"},
	{"internal/controller/shortcut", []string{"internal/controller/shortcut", "internal/host", "controller", "ipvs"},
		"implements the controller's Shortcut, and wraps its kernel and fence"},
	{"internal/controller/shortcut/counters", []string{"internal/host/boottime", "ipvs"}, "small, because drover-ipvsadm links it"},
	{"internal/realserver", []string{"internal/realserver", "internal/host", "realserver", "sysctl"},
		"parts of the agent, independent of clusters"},
	{"internal/directreturn/splice", []string{"internal/directreturn", "internal/host", "internal/gossip", "cluster", "realserver/local"},
		"the agents' side; the protocol above it is a leaf, because the distributor imports it"},
	{"internal/problem", []string{"internal/plaintext"}, "a leaf: the catalogue of problems"},
	{"internal/admin", nil, "a leaf: the contract between daemons and their operators"},
	{"internal/access", []string{"internal/certfile", "internal/plaintext"}, "users, their files and the audit trail; independent of daemons"},
	{"internal/webdriver", []string{"internal/nettest"}, "controls a browser in tests"},
	{"internal/tools", []string{"internal/tools/newlines"}, "programs for the Makefile; independent of the product"},
	{"internal/gossip", []string{"internal/gossip", "cluster", "tickets", "internal/admin", "internal/plaintext", "internal/version",
		"internal/host/linkwatch"},
		"messages between nodes; independent of directors, agents and distributors"},
	{"internal/gossip/speclimits", []string{"internal/gossip", "cluster", "controller/spec"}, "compares specifications with records"},
	{"internal/gossip/outcome", []string{"internal/host"}, "independent of the cluster, because the distributor imports it"},
	{"bench", []string{""}, "measures everything"},
	{"examples", []string{"lab"}, "runs the labs"},
	{"director", []string{"arp", "cluster", "controller", "ipvs", "notify", "speaker",
		"internal/admin", "internal/gossip", "internal/plaintext", "internal/host", "internal/risefall",
		"internal/config/history", "internal/config/loss", "internal/config/speckeys", "internal/controller/conntable", "director/internal",
		"internal/controller/vipbatch", "internal/controller/worktime"},
		"joins the election and the replicated specification with the reconcile loop"},
	{"director/internal/peers/peerstest", []string{"cluster", "director/internal/peers", "internal/gossip", "internal/polltest"},
		"connects two directors in tests"},
	{"cmd", []string{""}, "joins everything"},
}

type pkg struct {
	ImportPath, Name, Doc              string
	Imports, TestImports, XTestImports []string
}

// goList takes over a second, and several tests need it.
var goList = sync.OnceValues(func() ([]byte, error) {
	cmd := exec.CommandContext(context.Background(), "go", "list", "-buildvcs=false", "-json=ImportPath,Name,Doc,Imports", "../../...")
	cmd.Stderr = os.Stderr
	return cmd.Output()
})

func packages(t *testing.T) []pkg {
	t.Helper()
	out, err := goList()
	if err != nil {
		t.Fatalf("go list: %v", err)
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
	if testing.Short() {
		t.Skip("takes long")
	}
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
				to == "internal/wakeup" || to == "internal/config/secrets" || to == "internal/config/prefixtree" || to == "internal/config/listdiff" ||
				to == "internal/host/checksum" || to == "internal/problem"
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
