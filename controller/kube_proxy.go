package controller

import (
	"bufio"
	"fmt"
	"io/fs"
	"slices"
	"strings"
	"time"

	"github.com/drover-lb/drover/api/directorstatus"
	"github.com/drover-lb/drover/api/spec"
)

// KubeProxy is the code of a Kubernetes Service whose director is itself a node.
const KubeProxy directorstatus.ProblemCode = "kube-proxy"

// Defaults of Kubernetes: the health port of kube-proxy, and the range from which the health ports of Services are allocated.
const (
	kubeProxyPort               = 10256
	firstNodePort, lastNodePort = 30000, 32767
)

// kubeProxyInterval is how long the result of a search for kube-proxy is reused.
const kubeProxyInterval = 10 * time.Second

// kubeProxy detects kube-proxy on this host by its health port, which it opens in all of its modes.
type kubeProxy struct {
	searched time.Time
	found    bool
}

// problems returns the services whose packets kube-proxy takes. Only services that check a health port of kube-proxy count, because it
// ignores other addresses, such as a VIP of the API server. procNet is /proc/net.
func (k *kubeProxy) problems(s *spec.Spec, procNet fs.FS, now time.Time) (out []directorstatus.Problem) {
	for i := range s.Services {
		if !slices.ContainsFunc(s.Services[i].Checks, checksKubeProxy) {
			continue
		}
		if now.Sub(k.searched) >= kubeProxyInterval {
			k.searched, k.found = now, listens(procNet, "tcp", kubeProxyPort) || listens(procNet, "tcp6", kubeProxyPort)
		}
		if !k.found {
			return nil
		}
		out = append(out, directorstatus.Problem{Code: KubeProxy, Service: s.Services[i].Name,
			Text: "this director is a Kubernetes node, and kube-proxy takes the packets before IPVS sees them",
			Fix:  "move the director to a host that is not a node"})
	}
	return out
}

func checksKubeProxy(c spec.Check) bool {
	return c.Port == kubeProxyPort || c.HTTP.URI == "/healthz" && firstNodePort <= c.Port && c.Port <= lastNodePort
}

// listens reports whether a table of TCP sockets has a listener on a port. The kernel lists listeners first.
func listens(procNet fs.FS, table string, port uint16) bool {
	const stateListen = "0A"
	f, err := procNet.Open(table)
	if err != nil {
		return false
	}
	defer f.Close()
	lines := bufio.NewScanner(f)
	lines.Scan() // the heading
	for lines.Scan() {
		fields := strings.Fields(lines.Text()) // number, local address, remote address, state
		if len(fields) < 4 || fields[3] != stateListen {
			return false
		}
		if strings.HasSuffix(fields[1], fmt.Sprintf(":%04X", port)) {
			return true
		}
	}
	return false
}
