//go:build lab

package examples

import (
	"context"
	"fmt"
	"net"
	"net/netip"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/drover-lb/drover/api/spec"
	"github.com/drover-lb/drover/internal/testutil/doccode"
	"github.com/drover-lb/drover/internal/testutil/filetest"
)

func TestMain(m *testing.M) {
	if filepath.Base(os.Args[0]) == "systemctl" {
		if err := systemctl(os.Args[1:]); err != nil {
			fmt.Fprintln(os.Stderr, "systemctl:", err)
			os.Exit(1)
		}
		os.Exit(0)
	}
	os.Exit(m.Run())
}

// systemctl replaces "enable --now UNIT" on hosts without systemd: it starts the program of the installed unit, and waits until it is ready.
func systemctl(args []string) error {
	if len(args) != 3 || args[0] != "enable" || args[1] != "--now" {
		return fmt.Errorf("%q is not known here", args)
	}
	unit, err := os.ReadFile("/usr/local/lib/systemd/system/" + args[2] + ".service")
	if err != nil {
		return err
	}
	_, line, _ := strings.Cut(string(unit), "\nExecStart=")
	line, _, _ = strings.Cut(line, "\n")
	words := strings.Fields(line)
	if len(words) == 0 || !strings.Contains(string(unit), "\nType=notify\n") || !strings.Contains(string(unit), "\nRuntimeDirectory=drover\n") {
		return fmt.Errorf("%s is not as expected:\n%s", args[2], unit)
	}
	for _, dir := range []string{"/run/drover", "/var/lib/drover"} {
		if err := os.MkdirAll(dir, 0o755); err != nil {
			return err
		}
	}
	socket := filepath.Join("/run", args[2]+".notify")
	l, err := net.ListenUnixgram("unixgram", &net.UnixAddr{Name: socket, Net: "unixgram"})
	if err != nil {
		return err
	}
	defer l.Close()
	cmd := exec.Command(words[0], words[1:]...)
	cmd.Env = append(os.Environ(), "NOTIFY_SOCKET="+socket)
	cmd.Stderr = os.Stderr
	cmd.SysProcAttr = &syscall.SysProcAttr{Setsid: true}
	if err := cmd.Start(); err != nil {
		return err
	}
	if err := l.SetReadDeadline(time.Now().Add(2 * time.Minute)); err != nil {
		return err
	}
	for b := make([]byte, 4096); ; {
		n, err := l.Read(b)
		if err != nil {
			return fmt.Errorf("%s is not ready: %w", args[2], err)
		}
		if slices.Contains(strings.Split(string(b[:n]), "\n"), "READY=1") {
			return nil
		}
	}
}

// hosts are the machines of a new user: a director and real servers with the addresses in the guide, behind a router.
type hosts struct {
	list []string // name=address, the router first
	vips []string
	port uint16
	up   string // matches the line of a real server that is served, in `drover status`
}

// hostsFor reads the addresses from a director's file. All are in one IPv4 network.
func hostsFor(t *testing.T, director string) hosts {
	t.Helper()
	f, err := spec.Parse("director.yaml", []byte(director))
	if err != nil || len(f.Spec.Services) == 0 || len(f.Spec.Services[0].RealServers) == 0 {
		t.Fatalf("the guide's file for a director has no service with real servers: %v\n%s", err, director)
	}
	s := &f.Spec.Services[0]
	h := hosts{port: s.Port}
	for _, v := range f.Spec.VIPs {
		h.vips = append(h.vips, v.Prefix.Addr().String())
	}
	taken := make(map[netip.Addr]bool)
	var servers, addresses []string
	for i := range s.RealServers {
		a := s.RealServers[i].Addr
		taken[a] = true
		servers = append(servers, fmt.Sprintf("server%d=%s", i+1, a))
		addresses = append(addresses, regexp.QuoteMeta(a.String()))
	}
	h.up = "(" + strings.Join(addresses, "|") + "):[0-9]+ .*in"
	free := netip.PrefixFrom(s.RealServers[0].Addr, 24).Masked().Addr()
	for _, name := range []string{"router", "director"} {
		for free = free.Next(); taken[free]; {
			free = free.Next()
		}
		h.list = append(h.list, name+"="+free.String())
	}
	h.list = append(h.list, servers...)
	return h
}

// variables returns shell variables with the names and addresses of the hosts.
func (h *hosts) variables() string {
	return fmt.Sprintf("export HOSTS='%s' VIPS='%s' PORT=%d UP='%s'\n", strings.Join(h.list, " "), strings.Join(h.vips, " "), h.port, h.up)
}

// play builds the hosts: $1 is the output directory of make install, $2 replaces systemctl, and $3 and $4 contain the commands for the director and for
// each real server.
const play = `set -e
cp -a "$1/." /
ln -s "$2" /usr/local/bin/systemctl
cp "$4" /run/typed
ip link add lan type bridge
ip link set lan up
for host in $HOSTS; do
	name=${host%=*}
	ip netns add $name
	ip link add $name type veth peer name eth0 netns $name
	ip link set $name master lan up
	ip -n $name link set lo up
	ip -n $name address add ${host#*=}/24 dev eth0
	ip -n $name link set eth0 up
done
router=$(echo "$HOSTS" | sed 's/ .*//; s/.*=//')
for vip in $VIPS; do ip -n router route add $vip dev eth0; done
servers=0
for host in $HOSTS; do
	name=${host%=*}
	case $name in server*) ;; *) continue;; esac
	servers=$((servers + 1))
	ip -n $name route add default via $router
	ip netns exec $name sh -exc 'drover lab probe http --listen 0.0.0.0:$PORT >/dev/null &
		typed=$(cat /run/typed); mount -t tmpfs none /run; eval "$typed"'
done
ip netns exec director sh -ex "$3"
for try in $(seq 100); do # the checks take a moment
	ip netns exec director drover status >/run/status
	if grep -q '; healthy$' /run/status && [ $(grep -cE "$UP" /run/status) = $servers ]; then echo "all $servers are served"; break; fi
	sleep 0.2
done
cat /run/status
for vip in $VIPS; do ip netns exec router timeout 3 drover lab probe connect --target $vip:$PORT --every 500ms || true; done
`

// setByMake matches the variables that make and this test have added. The user's variables, such as GOCACHE, remain.
var setByMake = regexp.MustCompile(`^(DROVER.*|MAKE.*|MFLAGS|GOFLAGS|CGO_ENABLED)$`)

// newcomer is a user with a fresh clone.
type newcomer struct {
	clone, root string // root is where make install writes to
	env         []string
}

// arrive clones the repository, including uncommitted changes. Files that make has built or downloaded before are available: make checks whether they
// are up to date.
func arrive(t *testing.T) *newcomer {
	t.Helper()
	dir := t.TempDir()
	n := &newcomer{clone: filepath.Join(dir, "drover"), root: filepath.Join(dir, "root")}
	for _, v := range os.Environ() {
		if name, _, _ := strings.Cut(v, "="); !setByMake.MatchString(name) {
			n.env = append(n.env, v)
		}
	}
	n.env = append(n.env, "DESTDIR="+n.root)
	n.run(t, ".", "git", "clone", "-q", "..", n.clone)
	n.run(t, ".", "sh", "-c", `git -C .. diff --binary HEAD >"$1/diff" && { ! [ -s "$1/diff" ] || git -C "$1/drover" apply "$1/diff"; }`, "sh", dir)
	uml, err := filepath.EvalSymlinks(os.Getenv("DROVER_UML"))
	if err != nil {
		t.Fatal(err)
	}
	n.run(t, n.clone, "sh", "-c", `mkdir build && ln -s "$1" build/uml && cp -p "$2"/drover* build/`, "sh", uml, filepath.Dir(drover(t)))
	return n
}

func (n *newcomer) run(t *testing.T, where, name string, args ...string) string {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), 20*time.Minute) // of a slow machine
	defer cancel()
	cmd := exec.CommandContext(ctx, name, args...)
	cmd.Dir, cmd.Env, cmd.WaitDelay = where, n.env, 5*time.Second
	cmd.Cancel = func() error { return cmd.Process.Signal(syscall.SIGTERM) }
	out, err := cmd.CombinedOutput()
	if err != nil {
		t.Fatalf("%s %q: %v\n%s", name, args, err, out)
	}
	return string(out)
}

// inClone reports whether a command runs in the clone, as opposed to a host on which Drover is installed.
func inClone(command string) bool {
	return slices.Contains([]string{"make", "git", "cd", "go"}, strings.Fields(command)[0]) || strings.HasPrefix(strings.TrimPrefix(command, "./"), "build/")
}

// The commands in the README work in a fresh clone, and install what the standalone director of docs/configuration.md needs.
// [TestExamples] runs the README's labs, and TestReadmeLabs runs them in order; this test prepares the kernel that they need.
func TestReadme(t *testing.T) {
	t.Parallel()
	page, err := doccode.Read("../README.md")
	if err != nil {
		t.Fatal(err)
	}
	_, standalone, _ := strings.Cut(filetest.Read(t, "../docs/configuration.md"), "\n## One director\n")
	standalone, _, _ = strings.Cut(standalone, "\n## ")
	guide, err := doccode.Read(filetest.Temp(t, "standalone.md", standalone))
	if err != nil {
		t.Fatal(err)
	}
	page.Commands, page.Files = append(page.Commands, guide.Commands...), guide.Files
	n := arrive(t)
	var onDirector, onServers []string
	installed := false
	for _, c := range page.Commands {
		switch {
		case strings.HasPrefix(c, "make demo"):
			n.run(t, n.clone, "make", "kernel")
		case strings.HasPrefix(c, "make install"):
			n.run(t, n.clone, "sh", "-c", c)
			installed = true
		case inClone(c): // other targets are tests, or what install needs
		case strings.HasPrefix(c, "apt"), strings.HasPrefix(c, "sudo apt"), strings.HasPrefix(c, "dpkg"):
		case strings.Contains(c, "drover-realserver"):
			onServers = append(onServers, strings.TrimPrefix(c, "sudo "))
		default:
			onDirector = append(onDirector, strings.TrimPrefix(c, "sudo "))
		}
	}
	if !installed {
		n.run(t, n.clone, "make", "install")
	}
	const directorFile = "/etc/drover/director.yaml"
	for _, name := range []string{directorFile, "/etc/drover/realserver.yaml"} {
		if len(page.Named(name)) == 0 {
			t.Fatalf("the guide has no %s, but the files %q", name, page.Files)
		}
		filetest.Write(t, filepath.Join(n.root, name), page.Named(name)[0])
	}
	dir := filepath.Dir(n.clone)
	for name, typed := range map[string][]string{"director": onDirector, "servers": onServers} {
		if !slices.ContainsFunc(typed, func(c string) bool { return strings.HasPrefix(c, "systemctl ") }) {
			t.Fatalf("the guide starts nothing on the %s: %q", name, typed)
		}
		filetest.Write(t, filepath.Join(dir, name), strings.Join(typed, "\n")+"\n")
	}
	program, err := os.Executable()
	if err != nil {
		t.Fatal(err)
	}
	n.run(t, ".", "cp", program, dir+"/systemctl")
	h := hostsFor(t, page.Named(directorFile)[0])
	out := n.run(t, n.clone, "build/drover", "lab", "exec", "--", "sh", "-c", h.variables()+play, "sh", n.root, dir+"/systemctl", dir+"/director", dir+"/servers")
	for _, want := range []string{fmt.Sprintf("all %d are served", len(h.list)-2), `"kind":"ok"`} {
		if !strings.Contains(out, want) {
			t.Errorf("no word of %q:\n%s", want, out)
		}
	}
}
