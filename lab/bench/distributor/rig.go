package main

import (
	"context"
	"crypto"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/rsa"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"time"

	"github.com/drover-lb/drover/internal/testutil/certtest"
)

// proxy is one of the compared proxies.
type proxy struct {
	name    string
	port    int
	secure  int // port of https, with an ECDSA certificate
	rsa     int // port of https, with an RSA certificate
	own     bool
	log     string // path of the access log, which is also its standard output
	command []string
	files   int // limit of file descriptors; 0: inherited
	process *os.Process

	comparedWith *proxy // for another version of Drover: the first one, with the same engine
}

func (p *proxy) address() string { return net.JoinHostPort("127.0.0.1", strconv.Itoa(p.port)) }

// rig has the processes that run all the time: the proxies, of which only the measured one is not idle, and the servers behind them.
type rig struct {
	dir       string
	proxies   []*proxy
	sites     []*proxy    // the same programs, with the configurations for a site
	back      *os.Process // the file server
	generator *generator
	cpus      *cpus
	stderr    io.Writer
}

const small = "about a hundred bytes, which is a typical size for the response of an API to a simple request..\n"

const large = 64 << 20

func newRig(ctx context.Context, o options, stderr io.Writer) (_ *rig, err error) {
	dir, err := os.MkdirTemp(memory(), "drover-bench-")
	if err != nil {
		return nil, err
	}
	r := &rig{dir: dir, stderr: stderr}
	defer func() {
		if err != nil {
			r.close()
		}
	}()
	if r.cpus, err = divideCPUs(o.threads); err != nil {
		return nil, err
	}
	if err := writeFiles(dir); err != nil {
		return nil, err
	}
	servers, err := r.startServers(ctx, o)
	if err != nil {
		return nil, err
	}
	if r.proxies, err = competitors(dir, "basic-", o, basicConfigurations, servers); err != nil {
		return nil, err
	}
	if err := r.startProxies(ctx, r.proxies); err != nil {
		return nil, err
	}
	if r.sites, err = competitors(dir, "site-", o, siteConfigurations, servers); err != nil {
		return nil, err
	}
	return r, r.startProxies(ctx, r.sites)
}

// writeFiles writes the files that the servers and the configurations need.
func writeFiles(dir string) error {
	for name, content := range map[string][]byte{
		"large":        make([]byte, large),
		"8m":           make([]byte, 8<<20),
		"10m":          make([]byte, 10<<20),
		"regexps.txt":  []byte(lines("%s", siteRegexps)),
		"prefixes.map": []byte(lines("%s/ app", sitePrefixes)),
	} {
		if err := os.WriteFile(filepath.Join(dir, name), content, 0o644); err != nil {
			return err
		}
	}
	curve, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		return err
	}
	prime, err := rsa.GenerateKey(rand.Reader, 2048)
	if err != nil {
		return err
	}
	return errors.Join(certificate(filepath.Join(dir, "site"), curve), certificate(filepath.Join(dir, "rsa"), prime))
}

// startServers starts the generator and the file server. It returns the placeholders for their ports, each followed by its value.
func (r *rig) startServers(ctx context.Context, o options) ([]string, error) {
	pem, file := filepath.Join(r.dir, "site.pem"), filepath.Join(r.dir, "back.conf")
	pair, err := tls.LoadX509KeyPair(pem, pem)
	if err != nil {
		return nil, err
	}
	if r.generator, err = newGenerator(pair); err != nil {
		return nil, err
	}
	ports, err := freePorts(1)
	if err != nil {
		return nil, err
	}
	back := nginxConf(r.dir, "back", 1, fmt.Sprintf(`
  server { listen 127.0.0.1:%d backlog=4096; location / { return 200 %q; } location ~ ^/(large|8m|10m)$ { root %s; } }`,
		ports[0], small, r.dir))
	if err := os.WriteFile(file, []byte(back), 0o644); err != nil {
		return nil, err
	}
	r.back, err = r.start([]string{o.nginx[0], "-p", r.dir, "-e", filepath.Join(r.dir, "back.log"), "-c", file}, nil, 0)
	if err != nil {
		return nil, err
	}
	g, app := r.generator, strconv.Itoa(ports[0])
	servers := []string{"${app}", app, "${api}", strconv.Itoa(g.plain), "${pages}", strconv.Itoa(g.secure), "${grpc}", strconv.Itoa(g.h2)}
	return servers, await(ctx, "127.0.0.1:"+app)
}

func (r *rig) startProxies(ctx context.Context, proxies []*proxy) error {
	for _, p := range proxies {
		if err := r.restart(ctx, p); err != nil {
			return fmt.Errorf("%s: %w", p.name, err)
		}
	}
	return nil
}

// certificate writes a certificate and its key to path.crt and path.key, and both together to path.pem.
func certificate(path string, key crypto.Signer) error {
	c, err := certtest.Sign(&x509.Certificate{DNSNames: []string{"localhost"}}, key, nil)
	if err != nil {
		return err
	}
	chain, private := certtest.PEM(&c)
	return errors.Join(os.WriteFile(path+".crt", chain, 0o644), os.WriteFile(path+".key", private, 0o600),
		os.WriteFile(path+".pem", append(chain, private...), 0o600))
}

// memory returns a directory in memory, if there is one.
func memory() string {
	if info, err := os.Stat("/dev/shm"); err == nil && info.IsDir() {
		return "/dev/shm"
	}
	return ""
}

func nginxConf(dir, name string, workers int, servers string) string {
	var temp strings.Builder
	for _, of := range []string{"client_body", "proxy", "fastcgi", "uwsgi", "scgi"} {
		fmt.Fprintf(&temp, "  %s_temp_path %s/%s-%s;\n", of, dir, name, of)
	}
	return fmt.Sprintf(`daemon off; worker_processes %d; pid %s/%s.pid;
events { worker_connections 8192; }
http {
  access_log off; keepalive_requests 1000000000; sendfile on;
%s%s
}
`, workers, dir, name, temp.String(), servers)
}

func freePorts(n int) ([]int, error) {
	var ports []int
	for range n {
		ln, err := net.Listen("tcp", "127.0.0.1:0")
		if err != nil {
			return nil, err
		}
		defer ln.Close()
		ports = append(ports, ln.Addr().(*net.TCPAddr).Port)
	}
	return ports, nil
}

// start starts a command without privileges that ends with this program. files is as in [proxy].
func (r *rig) start(command []string, stdout io.Writer, files int) (*os.Process, error) {
	cmd := exec.Command(command[0], command[1:]...)
	cmd.Stdout, cmd.Stderr = stdout, r.stderr
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true, Pdeathsig: syscall.SIGTERM}
	program, err := os.Open(cmd.Path) // its directory may be closed to other users
	if err != nil {
		return nil, err
	}
	defer program.Close()
	cmd.Path, cmd.ExtraFiles = "/proc/self/fd/3", []*os.File{program}
	if files > 0 {
		cmd.Args = append([]string{"sh", "-c", fmt.Sprintf(`ulimit -n %d && exec "$0" "$@"`, files), cmd.Path}, command[1:]...)
		cmd.Path = "/bin/sh"
	}
	if err := dropPrivileges(cmd, r.dir); err != nil {
		return nil, err
	}
	if err := cmd.Start(); err != nil {
		return nil, fmt.Errorf("failed to start: %w", err)
	}
	return cmd.Process, nil
}

// restart replaces the process of a proxy, if any, with a new one.
func (r *rig) restart(ctx context.Context, p *proxy) (err error) {
	end(p.process)
	log, err := os.OpenFile(p.log, os.O_WRONLY|os.O_CREATE|os.O_APPEND, 0o644)
	if err != nil {
		return err
	}
	defer log.Close()
	err = r.cpus.onProxyCPUs(func() (err error) {
		p.process, err = r.start(p.command, log, p.files)
		return err
	})
	if err != nil {
		return err
	}
	return await(ctx, p.address())
}

func await(ctx context.Context, address string) error {
	ctx, cancel := context.WithTimeout(ctx, 10*time.Second)
	defer cancel()
	for {
		c, err := (&net.Dialer{}).DialContext(ctx, "tcp", address)
		if err == nil {
			return c.Close()
		}
		select {
		case <-ctx.Done():
			return errors.Join(fmt.Errorf("nothing listens on %s", address), err)
		case <-time.After(10 * time.Millisecond):
		}
	}
}

func (r *rig) close() {
	for _, p := range slices.Concat(r.proxies, r.sites) {
		end(p.process)
	}
	if r.generator != nil {
		_ = r.generator.close() // its failure has ended a measurement
	}
	end(r.back)
	os.RemoveAll(r.dir)
}

// end terminates a process and its children, which form a process group.
func end(p *os.Process) {
	if p == nil {
		return
	}
	syscall.Kill(-p.Pid, syscall.SIGTERM)
	kill := time.AfterFunc(3*time.Second, func() { syscall.Kill(-p.Pid, syscall.SIGKILL) })
	defer kill.Stop()
	p.Wait()
}

// children returns all descendants of a process.
func children(pid int) (out []int) {
	tasks, _ := filepath.Glob(fmt.Sprintf("/proc/%d/task/*/children", pid))
	for _, t := range tasks {
		b, _ := os.ReadFile(t)
		for _, child := range strings.Fields(string(b)) {
			if n, err := strconv.Atoi(child); err == nil {
				out = append(append(out, n), children(n)...)
			}
		}
	}
	return out
}

// used returns the CPU time of a process and its descendants, in seconds.
func used(pid int) float64 {
	total := 0.0
	for _, p := range append(children(pid), pid) {
		tasks, _ := filepath.Glob(fmt.Sprintf("/proc/%d/task/*/schedstat", p))
		for _, t := range tasks {
			if b, err := os.ReadFile(t); err == nil {
				ns, _ := strconv.ParseFloat(strings.Fields(string(b))[0], 64)
				total += ns / 1e9
			}
		}
	}
	return total
}

// busy returns the total time that all CPUs were busy, in seconds.
func busy() float64 {
	b, err := os.ReadFile("/proc/stat")
	if err != nil {
		return 0
	}
	line, _, _ := strings.Cut(string(b), "\n")
	total := 0.0
	for i, f := range strings.Fields(line)[1:] {
		if n, err := strconv.ParseFloat(f, 64); err == nil && i != 3 && i != 4 && i < 7 { // except idle, iowait, steal and guest times
			total += n / 100
		}
	}
	return total
}
