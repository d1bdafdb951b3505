//go:build kernel && bench

package faulttest

import (
	"net"
	"net/netip"
	"os"
	"slices"
	"strings"
	"sync"

	"github.com/miekg/dns"
)

// noResponse takes the place of a response code.
const noResponse = -1

// nameServer is like Docker's: it knows the servers by names without a dot, with a long TTL.
type nameServer struct {
	addresses map[string]netip.Addr

	mu       sync.Mutex       // guards failures
	failures map[string][]int // response codes by name; the latest one applies
}

// startNameServer serves the names of all servers on the loopback address of a host, and makes it the resolver of the lab's kernel.
func startNameServer(h *host, workloads []*workload) *nameServer {
	n := &nameServer{addresses: map[string]netip.Addr{}, failures: map[string][]int{}}
	for _, w := range workloads {
		for _, v := range w.servers {
			n.addresses[v.name] = v.host.address
		}
	}
	if name, _ := os.Hostname(); name != "drover-lab" {
		h.c.t.Fatal("this test replaces /etc/resolv.conf, so it only runs in the kernel of a lab: run make soak-compare")
	}
	_ = os.Remove("/etc/resolv.conf") // it may be a link that leads nowhere
	h.c.must(os.WriteFile("/etc/resolv.conf", []byte("nameserver 127.0.0.1\n"), 0o644))
	var conn net.PacketConn
	h.c.must(h.machine.Do(func() (err error) {
		conn, err = net.ListenPacket("udp4", "127.0.0.1:53")
		return err
	}))
	h.c.t.Cleanup(func() { _ = conn.Close() })
	go func() { _ = dns.ActivateAndServe(nil, conn, n) }() // until the socket is closed
	return n
}

// fail responds to the queries for a name with a code until the repair.
func (n *nameServer) fail(name string, code int) (repair func()) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.failures[name] = append(n.failures[name], code)
	return func() {
		n.mu.Lock()
		defer n.mu.Unlock()
		i := slices.Index(n.failures[name], code)
		n.failures[name] = slices.Delete(n.failures[name], i, i+1)
	}
}

func (n *nameServer) codeFor(name string) int {
	n.mu.Lock()
	defer n.mu.Unlock()
	if codes := n.failures[name]; len(codes) > 0 {
		return codes[len(codes)-1]
	}
	return dns.RcodeSuccess
}

func (n *nameServer) ServeDNS(w dns.ResponseWriter, query *dns.Msg) {
	question, response := query.Question[0], new(dns.Msg).SetReply(query)
	response.RecursionAvailable = true
	name := strings.TrimSuffix(question.Name, ".")
	address, known := n.addresses[name]
	switch code := n.codeFor(name); {
	case code == noResponse:
		return
	case code != dns.RcodeSuccess:
		response.Rcode = code
	case !known:
		response.Rcode = dns.RcodeNameError
	case question.Qtype == dns.TypeA:
		header := dns.RR_Header{Name: question.Name, Rrtype: dns.TypeA, Class: dns.ClassINET, Ttl: 600}
		response.Answer = []dns.RR{&dns.A{Hdr: header, A: address.AsSlice()}}
	}
	_ = w.WriteMsg(response) // the client may have gone
}
