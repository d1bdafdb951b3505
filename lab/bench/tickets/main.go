// Command tickets measures the cost of TLS handshakes for a web server, with and without resumed sessions, and prints a table.
//
//	tickets --programs build
//
// The server is nginx with one process on a loopback address. Its CPU time comes from the kernel's scheduler, so other processes on the
// machine have little influence.
package main

import (
	"context"
	"crypto"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/rsa"
	"crypto/x509"
	"crypto/x509/pkix"
	"errors"
	"flag"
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

const (
	limit        = 10 * time.Minute // for the whole benchmark
	startTimeout = 10 * time.Second // for nginx
)

func main() { os.Exit(run(os.Args[1:], os.Stdout, os.Stderr)) }

func run(args []string, stdout, stderr io.Writer) int {
	flags := flag.NewFlagSet("tickets", flag.ContinueOnError)
	flags.SetOutput(stderr)
	programs := flags.String("programs", "build", "connect with the drover in `DIR`")
	count := flags.Int("count", 1000, "make `N` connections of each kind, 1 to 100000")
	rounds := flags.Int("rounds", 3, "take the median of `N` rounds, 1 to 99")
	if err := flags.Parse(args); errors.Is(err, flag.ErrHelp) {
		return 0
	} else if err != nil {
		return 2
	}
	if *count < 1 || *count > 100_000 || *rounds < 1 || *rounds > 99 || flags.NArg() > 0 {
		fmt.Fprintln(stderr, "tickets: count must be between 1 and 100000, rounds between 1 and 99, and there must be no other arguments")
		return 2
	}
	ctx, cancel := context.WithTimeoutCause(context.Background(), limit, fmt.Errorf("not done within %s", limit))
	defer cancel()
	if err := measure(ctx, filepath.Join(*programs, "drover"), *count, *rounds, stdout); err != nil {
		fmt.Fprintf(stderr, "tickets: %v\n", err)
		return 1
	}
	return 0
}

func measure(ctx context.Context, drover string, count, rounds int, w io.Writer) error {
	fmt.Fprintf(w, "CPU seconds of nginx for %d connections with one request each; median of %d rounds.\n\n", count, rounds)
	fmt.Fprintln(w, "| certificate | TLS | full handshakes | resumed | ratio |\n|---|---|---|---|---|")
	for _, kind := range []struct {
		name string
		key  func() (crypto.Signer, error)
	}{
		{"RSA 2048", func() (crypto.Signer, error) { return rsa.GenerateKey(rand.Reader, 2048) }},
		{"ECDSA P-256", func() (crypto.Signer, error) { return ecdsa.GenerateKey(elliptic.P256(), rand.Reader) }},
	} {
		key, err := kind.key()
		if err != nil {
			return err
		}
		for _, version := range []string{"1.2", "1.3"} {
			var full, resumed []float64
			for range rounds {
				f, r, err := round(ctx, drover, key, version, count)
				if err != nil {
					return err
				}
				full, resumed = append(full, f), append(resumed, r)
			}
			f, r := median(full), median(resumed)
			fmt.Fprintf(w, "| %s | %s | %.2f | %.2f | %.1f |\n", kind.name, version, f, r, f/r)
		}
	}
	return nil
}

func median(list []float64) float64 {
	slices.Sort(list)
	return list[len(list)/2]
}

const config = `
daemon off; master_process off; pid DIR/pid; error_log stderr;
events { worker_connections 64; }
http {
  access_log off; ssl_certificate DIR/cert; ssl_certificate_key DIR/cert; ssl_protocols TLSv1.2 TLSv1.3; ssl_session_timeout 1h;
  server { listen ADDRESS ssl; location / { return 200 "hello"; } }
}`

// round starts a server, and returns its CPU seconds for new sessions, and for the same sessions when they are resumed.
func round(ctx context.Context, drover string, key crypto.Signer, version string, count int) (full, resumed float64, err error) {
	dir, err := os.MkdirTemp("", "drover-bench-")
	if err != nil {
		return 0, 0, err
	}
	defer os.RemoveAll(dir)
	cert, err := certificate(key)
	if err != nil {
		return 0, 0, err
	}
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		return 0, 0, err
	}
	address := l.Addr().String()
	l.Close()
	err = errors.Join(os.WriteFile(dir+"/cert", cert, 0o600),
		os.WriteFile(dir+"/conf", []byte(strings.NewReplacer("DIR", dir, "ADDRESS", address).Replace(config)), 0o600))
	if err != nil {
		return 0, 0, err
	}
	nginx := exec.CommandContext(ctx, "/usr/sbin/nginx", "-p", dir, "-c", dir+"/conf", "-e", "stderr")
	nginx.Stderr = os.Stderr
	nginx.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	if err := nginx.Start(); err != nil {
		return 0, 0, err
	}
	defer func() {
		_ = nginx.Process.Kill()
		_ = nginx.Wait()
	}()
	for until := time.Now().Add(startTimeout); ; time.Sleep(10 * time.Millisecond) {
		c, err := net.Dial("tcp", address)
		if err == nil {
			c.Close()
			break
		}
		if time.Now().After(until) {
			return 0, 0, fmt.Errorf("nginx does not accept connections: %w", err)
		}
	}
	spent := func(how string) (float64, error) {
		before, err := cpuTime(nginx.Process.Pid)
		if err != nil {
			return 0, err
		}
		out, err := exec.CommandContext(ctx, drover, "tickets", "check", "--tls", version, "--count", strconv.Itoa(count), how, dir+"/sessions", address).CombinedOutput()
		if err != nil {
			return 0, fmt.Errorf("drover tickets check %s: %w: %s", how, err, out)
		}
		after, err := cpuTime(nginx.Process.Pid)
		return (after - before).Seconds(), err
	}
	if full, err = spent("--save"); err != nil {
		return 0, 0, err
	}
	resumed, err = spent("--load")
	return full, resumed, err
}

// cpuTime returns the CPU time of a process with one thread: the first number in schedstat, in nanoseconds.
func cpuTime(pid int) (time.Duration, error) {
	b, err := os.ReadFile(fmt.Sprintf("/proc/%d/schedstat", pid))
	if err != nil {
		return 0, err
	}
	text, _, _ := strings.Cut(string(b), " ")
	ns, err := strconv.ParseInt(text, 10, 64)
	return time.Duration(ns), err
}

func certificate(key crypto.Signer) ([]byte, error) {
	c, err := certtest.Sign(&x509.Certificate{Subject: pkix.Name{CommonName: "site"}}, key, nil)
	if err != nil {
		return nil, err
	}
	cert, private := certtest.PEM(&c)
	return append(cert, private...), nil
}
