package actions

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"syscall"
	"time"

	"golang.org/x/term"

	"github.com/drover-lb/drover/internal/conf/httpconf"
	"github.com/drover-lb/drover/lab"
	"github.com/drover-lb/drover/lab/topology"
	"github.com/drover-lb/drover/lab/tunnel"
	"github.com/drover-lb/drover/lab/uml"
)

// envLine is set in a guest whose serial line carries connections to the lab's web pages. Its value lists their URLs on the host.
const envLine = "DROVER_LAB_LINE"

// labPages lists the web pages of a lab's daemons, each as HOST:PORT.
func labPages(cfg *lab.Config) []string {
	ports := map[string]uint16{"drover-director": httpconf.DefaultDirector.Port(), "drover-distributor": httpconf.DefaultDistributor.Port()}
	var out []string
	for _, h := range cfg.Hosts {
		for _, p := range h.Run {
			if len(p.Command) == 0 {
				continue
			}
			if port, ok := ports[filepath.Base(p.Command[0])]; ok {
				out = append(out, fmt.Sprintf("%s:%d", h.Name, port))
			}
		}
	}
	return out
}

// inLab connects to web pages on hosts of a lab in this kernel. A browser that is opened before a daemon has started waits for it.
func inLab(w *topology.World) tunnel.Dial {
	var started sync.Map // by page
	return func(ctx context.Context, page string) (c net.Conn, err error) {
		host, port, _ := strings.Cut(page, ":")
		m := w.Machine(host)
		if m == nil {
			return nil, fmt.Errorf("no host %q in the lab", host)
		}
		for {
			err = m.Do(func() (err error) {
				c, err = new(net.Dialer).DialContext(ctx, "tcp", "127.0.0.1:"+port)
				return err
			})
			if err == nil {
				started.Store(page, true)
			}
			if _, ok := started.Load(page); ok || !errors.Is(err, syscall.ECONNREFUSED) {
				return c, err
			}
			select { // an opened port causes no event, so poll
			case <-time.After(100 * time.Millisecond):
			case <-ctx.Done():
				return nil, ctx.Err()
			}
		}
	}
}

// showPages makes the web pages of a lab available on this machine. It prints and returns their URLs.
func showPages(ctx context.Context, out io.Writer, pages []string, dial tunnel.Dial) (string, error) {
	var urls []string
	for i, page := range pages {
		host, _, _ := strings.Cut(page, ":")
		at, err := tunnel.Listen(ctx, fmt.Sprintf("127.0.0.1:%d", int(httpconf.DefaultDirector.Port())+i), page, dial)
		if err != nil { // the port is in use
			at, err = tunnel.Listen(ctx, "127.0.0.1:0", page, dial)
		}
		if err != nil {
			return "", fmt.Errorf("cannot offer the web page of %s: %w", host, err)
		}
		fmt.Fprintf(out, "The web page of %s: http://%s\n", host, at)
		urls = append(urls, "http://"+at.String())
	}
	return strings.Join(urls, " "), nil
}

// serveSerial runs in a guest, and forwards connections from the host over the serial line.
func serveSerial(ctx context.Context, w *topology.World) {
	line, err := os.OpenFile(uml.Serial, os.O_RDWR|syscall.O_NOCTTY, 0)
	if err == nil {
		if _, err = term.MakeRaw(int(line.Fd())); err == nil {
			err = tunnel.Serve(ctx, line, inLab(w))
		}
	}
	if err != nil {
		fmt.Fprintln(os.Stderr, "lab: the web pages are not available:", err)
	}
}

// serialLine returns the two ends of a guest's serial line.
func serialLine() (guest *os.File, host net.Conn, err error) {
	fds, err := syscall.Socketpair(syscall.AF_UNIX, syscall.SOCK_STREAM|syscall.SOCK_CLOEXEC, 0)
	if err != nil {
		return nil, nil, err
	}
	own := os.NewFile(uintptr(fds[0]), "serial line")
	defer own.Close()
	guest = os.NewFile(uintptr(fds[1]), "serial line of the guest")
	if host, err = net.FileConn(own); err != nil {
		guest.Close()
	}
	return guest, host, err
}
