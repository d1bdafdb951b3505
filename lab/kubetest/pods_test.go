//go:build soak

package kubetest

import (
	"fmt"
	"io"
	"net"
	"net/netip"
	"strings"
)

// pod greets each client with POD<CLIENT, on TCP and UDP port 80. On TCP it then echoes.
type pod struct {
	name, node string
	number     int // of its subnets
}

// startPod starts a pod on a node.
func (r *rig) startPod(name, node string) {
	p := &pod{name, node, len(r.pods) + 1}
	r.pods[name] = p
	prefix4, prefix6 := fmt.Sprintf("10.244.%d.", p.number), fmt.Sprintf("fd44:0:0:%d::", p.number)
	r.addRoutedHost(node, name, prefix4, prefix6)
	for other := range nodes {
		if other != node {
			r.shell("ip -n %[1]s route add %[2]s0/24 via 10.0.0.%[4]d; ip -n %[1]s route add %[3]s/64 via fd00::%[4]d",
				other, prefix4, prefix6, nodes[node])
		}
	}
	listener, err := inHost(name, func() (net.Listener, error) { return net.Listen("tcp", ":80") })
	r.must(err)
	socket, err := inHost(name, func() (*net.UDPConn, error) { return net.ListenUDP("udp", &net.UDPAddr{Port: 80}) })
	r.must(err)
	go p.serveTCP(listener)
	go p.serveUDP(socket)
}

func (p *pod) greeting(client netip.AddrPort) []byte {
	return fmt.Appendf(nil, "%s<%s\n", p.name, client.Addr().Unmap())
}

func (p *pod) serveTCP(listener net.Listener) {
	for {
		c, err := listener.Accept()
		if err != nil {
			return
		}
		go func() {
			defer c.Close()
			_, _ = c.Write(p.greeting(c.RemoteAddr().(*net.TCPAddr).AddrPort())) // the client counts failures
			_, _ = io.Copy(c, c)
		}()
	}
}

func (p *pod) serveUDP(socket *net.UDPConn) {
	for buffer := make([]byte, 100); ; {
		_, client, err := socket.ReadFromUDPAddrPort(buffer)
		if err != nil {
			return
		}
		_, _ = socket.WriteToUDPAddrPort(p.greeting(client), client)
	}
}

// setEndpoints writes the EndpointSlices of a Service, as Kubernetes' controller does. A pod whose name is followed by "-" terminates.
func (r *rig) setEndpoints(service string, pods ...string) {
	for family, address := range map[int]string{4: "10.244.%d.2", 6: "fd44:0:0:%d::2"} {
		var list []string
		for _, name := range pods {
			name, terminating := strings.CutSuffix(name, "-")
			p := r.pods[name]
			list = append(list, fmt.Sprintf("{addresses: [%q], nodeName: %s, conditions: {ready: %t, serving: true, terminating: %t}}",
				fmt.Sprintf(address, p.number), p.node, !terminating, terminating))
		}
		slice := fmt.Sprintf("%s-%d", service, family)
		r.request("APPLY", "/apis/discovery.k8s.io/v1/namespaces/default/endpointslices/"+slice, fmt.Sprintf(`apiVersion: discovery.k8s.io/v1
kind: EndpointSlice
metadata: {name: %s, labels: {kubernetes.io/service-name: %s}}
addressType: IPv%d
ports: [{name: t, port: 80}, {name: u, port: 80, protocol: UDP}]
endpoints: [%s]`, slice, service, family, strings.Join(list, ", ")))
	}
}

// removePod disconnects a pod from its node, which breaks its connections.
func (r *rig) removePod(name string) { r.shell("ip -n %s link delete eth0", name) }
