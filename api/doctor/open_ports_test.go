package doctor

import (
	"net"
	"net/netip"
	"slices"
	"strings"
	"testing"

	"github.com/drover-lb/drover/api/spec"
	"github.com/drover-lb/drover/ipvs"
)

func TestOpenPorts(t *testing.T) {
	const web = "{name: web, address: 192.0.2.10, port: 80, real_servers: []}"
	var sockets []socket
	for _, text := range strings.Fields("0.0.0.0:22 [::]:22 0.0.0.0:80 10.0.0.5:81 192.0.2.10:82 [::]:83 127.0.0.1:84") {
		sockets = append(sockets, socket{netip.MustParseAddrPort(text), ipvs.TCP})
	}
	sockets = append(sockets, socket{netip.MustParseAddrPort("0.0.0.0:80"), ipvs.UDP})
	all := []string{"TCP port 22", "TCP port 82", "TCP port 83", "UDP port 80"}
	for text, want := range map[string][]string{
		"{vips: [192.0.2.10], services: [" + web + "]}":                                       all,
		"{vips: [{address: 192.0.2.10, other_ports: closed}], services: [" + web + "]}":       nil,
		"{vips: [192.0.2.10], services: []}":                                                  nil,
		"{vips: [192.0.2.10], services: [" + web + ", {fwmark: 1, real_servers: []}]}":        nil,
		`{vips: ["fd00::10"], services: [{address: "fd00::10", port: 22, real_servers: []}]}`: {"TCP port 83"},
	} {
		file, err := spec.ParseSpec("", []byte(text))
		if err != nil {
			t.Fatal(err)
		}
		var got string
		for _, x := range openPorts(&Facts{Director: file, sockets: sockets}) {
			got += x.What
		}
		if strings.Count(got, "port ") != len(want) || slices.ContainsFunc(want, func(p string) bool { return !strings.Contains(got, p) }) {
			t.Errorf("%s: got %q, want %v", text, got, want)
		}
	}
}

func TestReadSockets(t *testing.T) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = l.Close() })
	f := &Facts{Director: new(spec.File)}
	store, _ := readSockets(f)(t.Context())
	store(f)
	if want := (socket{netip.MustParseAddrPort(l.Addr().String()), ipvs.TCP}); !slices.Contains(f.sockets, want) {
		t.Errorf("%v lacks %v", f.sockets, want)
	}
}
