package plan

import (
	"fmt"
	"math/rand/v2"
	"net/netip"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"
)

func addresses(text string) (out []netip.Addr) {
	for a := range strings.FieldsSeq(text) {
		out = append(out, netip.MustParseAddr(a))
	}
	return out
}

func prefixes(text string) (out []netip.Prefix) {
	for p := range strings.FieldsSeq(text) {
		out = append(out, netip.MustParsePrefix(p))
	}
	return out
}

func node(name, internal string) Node {
	return Node{Object: Object{Kind: "Node", Name: name}, Internal: addresses(internal), Selected: true}
}

// site has one address, 10.0.0.128, and one node.
func site() *Input {
	return &Input{Nodes: []Node{node("n1", "10.0.0.11 fd00::11")}, Ranges: prefixes("10.0.0.128/32"), Directors: addresses("10.0.0.5"),
		Networks: prefixes("10.0.0.5/24 fd00::5/64"), HealthPort: 10256}
}

// add adds a Service that is younger than the others.
func (in *Input) add(name, status string) *Service {
	in.Services = append(in.Services, Service{Object: Object{Kind: "Service", Namespace: "default", Name: name}, Managed: true,
		Created: time.Unix(int64(len(in.Services)), 0), Families: []Family{IPv4}, Ports: []Port{{"TCP", 80}}, Status: addresses(status)})
	return &in.Services[len(in.Services)-1]
}

func (in *Input) setStatus(s Status) {
	i := slices.IndexFunc(in.Services, func(x Service) bool { return x.Object == s.Object })
	in.Services[i].Status, in.Services[i].Irregular = s.Addresses, false
}

// settle applies plans until nothing changes, and returns the last one.
func settle(t *testing.T, in *Input) Plan {
	t.Helper()
	for range 4 {
		p := Make(in)
		if p.Content == in.Content && len(p.Statuses) == 0 {
			return p
		}
		in.Content = p.Content
		for _, s := range p.Statuses {
			in.setStatus(s)
		}
	}
	t.Fatal("the plans do not converge")
	return Plan{}
}

func TestAddresses(t *testing.T) {
	const two, both = "10.0.0.128/31", "10.0.0.128/32 fd00::100/128"
	dual := func(s *Service, require bool) { s.Families, s.RequireAll = []Family{IPv4, IPv6}, require }
	for _, x := range []struct {
		name, ranges string
		setUp        func(*Input)
		want         string // the statuses, and after the slash the VIPs
		warning      string
	}{
		{"an older pending Service takes no address", "", func(in *Input) { in.add("a", ""); in.add("b", "10.0.0.128") },
			"[] [10.0.0.128] / [10.0.0.128]", "no IPv4 address is free"},
		{"the oldest keeps a duplicate", two, func(in *Input) { in.add("b", "10.0.0.128"); in.add("a", "10.0.0.128") },
			"[10.0.0.128] [10.0.0.129] / [10.0.0.128 10.0.0.129]", ""},
		{"one name in two namespaces", "", func(in *Input) { in.add("a", ""); in.add("a", "").Namespace = "other" },
			"[10.0.0.128] [] / [10.0.0.128]", "is free"},
		{"the source was written, but not the status", "", func(in *Input) {
			in.add("b", "").Created = time.Unix(9, 0)
			in.Content = Make(in).Content
			in.add("a", "")
		}, "[10.0.0.128] [] / [10.0.0.128]", "is free"},
		{"the status wins over a stale source", "", func(in *Input) {
			in.add("a", "")
			in.Content = Make(in).Content
			in.add("b", "10.0.0.128")
		}, "[] [10.0.0.128] / [10.0.0.128]", "is free"},
		{"a request wins over an older Service", "", func(in *Input) { in.add("a", ""); in.add("b", "").LoadBalancerIP = "10.0.0.128" },
			"[] [10.0.0.128] / [10.0.0.128]", "is free"},
		{"a request for a taken address", two, func(in *Input) { in.add("a", "").Requested = "10.0.0.128"; in.add("b", "10.0.0.128") },
			"[] [10.0.0.128] / [10.0.0.128]", "10.0.0.128 is used by Service default/b"},
		{"a request moves a Service, and frees its address", two, func(in *Input) {
			in.add("a", "10.0.0.128").Requested = "10.0.0.129"
			in.add("b", "")
		}, "[10.0.0.129] [10.0.0.128] / [10.0.0.128 10.0.0.129]", ""},
		{"a running Service with a bad request", "", func(in *Input) { in.add("a", "10.0.0.128").Requested = "192.0.2.1" },
			"[10.0.0.128] / [10.0.0.128]", "192.0.2.1 is outside"},
		{"a malformed request", "", func(in *Input) { in.add("a", "").Requested = "10.0.0.128/32" }, "[] / []", "not an IP address"},
		{"a request for another family", both, func(in *Input) { in.add("a", "").Requested = "fd00::100" }, "[] / []", "not include IPv6"},
		{"contradictory requests", two, func(in *Input) {
			s := in.add("a", "")
			s.Requested, s.LoadBalancerIP = "10.0.0.128", "10.0.0.129"
		}, "[] / []", "only one IPv4 address"},
		{"a range that has changed", "", func(in *Input) { in.add("a", "10.0.0.77") }, "[10.0.0.77] / []", "10.0.0.77 is not served"},
		{"the specification takes an address", two, func(in *Input) { in.add("a", "10.0.0.128"); in.Reserved = addresses("10.0.0.128") },
			"[10.0.0.128] / []", "used by the specification"},
		{"addresses of others", "10.0.0.4/30 10.0.0.10/31 10.0.0.0/32 10.0.0.255/32", func(in *Input) {
			in.Reserved, in.InUse = addresses("10.0.0.4"), addresses("10.0.0.6")
			foreign := in.add("foreign", "10.0.0.7")
			foreign.Managed, foreign.ExternalIPs = false, addresses("10.0.0.10")
			in.add("a", "")
		}, "[10.0.0.7] [] / []", "is free"},
		{"a single-stack Service", both, func(in *Input) { in.add("a", "10.0.0.128 fd00::100") }, "[10.0.0.128] / [10.0.0.128]", ""},
		{"a family is added", both, func(in *Input) { dual(in.add("a", "10.0.0.128"), true) },
			"[10.0.0.128 fd00::100] / [10.0.0.128 fd00::100]", ""},
		{"PreferDualStack with one range", "", func(in *Input) { dual(in.add("a", ""), false) }, "[10.0.0.128] / [10.0.0.128]", "no IPv6"},
		{"RequireDualStack with one range", "", func(in *Input) { dual(in.add("a", ""), true); in.add("b", "") },
			"[] [10.0.0.128] / [10.0.0.128]", "no IPv6"},
		{"RequireDualStack keeps its only address despite a request", two, func(in *Input) {
			dual(in.add("a", "10.0.0.128"), true)
			in.Services[0].Requested = "10.0.0.129"
		}, "[10.0.0.128] / [10.0.0.128]", "no IPv6"},
		{"a huge Service does not block others", two, func(in *Input) {
			in.add("a", "").Ports = make([]Port, 20000)
			in.add("b", "10.0.0.129")
		}, "[] [10.0.0.129] / [10.0.0.129]", "would exceed"},
		{"a huge range", "fd00::/48", func(in *Input) { in.add("a", "").Families = []Family{IPv6} },
			fmt.Sprintf("[%[1]s] / [%[1]s]", nth(prefixes("fd00::/48")[0], uint64(hash("default/a")))), ""},
		{"a director is a node", "", func(in *Input) { in.add("a", ""); in.Nodes = append(in.Nodes, node("d1", "10.0.0.5")) },
			"[] / []", "kube-proxy"},
		{"no nodes", "", func(in *Input) { in.add("a", ""); in.Nodes = nil }, "[10.0.0.128] / [10.0.0.128]", "no node can serve"},
		{"a skipped service", "", func(in *Input) { in.add("a", ""); in.Skipped = map[string]string{"default.a.tcp-80": "a conflict"} },
			"[10.0.0.128] / [10.0.0.128]", "a conflict"},
	} {
		t.Run(x.name, func(t *testing.T) {
			in := site()
			if x.ranges != "" {
				in.Ranges = prefixes(x.ranges)
			}
			x.setUp(in)
			p, got := settle(t, in), ""
			for _, s := range in.Services {
				got += fmt.Sprint(s.Status, " ")
			}
			if got += fmt.Sprint("/ ", parseContent(p.Content).VIPs); got != x.want {
				t.Errorf("got %s, want %s", got, x.want)
			}
			warnings := slices.DeleteFunc(p.Events, func(e Event) bool { return e.Reason == Ensured })
			if (len(warnings) == 0) != (x.warning == "") || !strings.Contains(fmt.Sprint(warnings), x.warning) {
				t.Errorf("warnings: got %v, want %q", warnings, x.warning)
			}
		})
	}
}

func TestServices(t *testing.T) {
	in := site()
	s := in.add("a", "")
	for _, x := range []struct {
		change func()
		want   string
	}{
		{func() {}, `{"name":"default.a.tcp-80","address":"10.0.0.128","port":80,"protocol":"tcp","scheduler":"wrr",` +
			`"checks":[{"type":"http","path":"rip","port":10256,"uri":"/healthz"}],"health":{"on_fail":"weight_0","panic_threshold":50},` +
			`"real_servers":[{"name":"n1","address":"10.0.0.11"}]}`},
		{func() { in.HealthPort = 0 }, `[{"type":"icmp","path":"rip"}]`},
		{func() { s.HealthPort = 32000 }, `"port":32000,"uri":"/healthz","weight_header":"X-Load-Balancing-Endpoint-Weight"`},
		{func() { s.Affinity = 600 }, `"persistence":"600s"`},
		{func() { in.Nodes = nil }, `"real_servers":[]`},
	} {
		x.change()
		if got := Make(in).Content; !strings.Contains(got, x.want) {
			t.Errorf("got %s, want %s", got, x.want)
		}
	}
}

func TestNodes(t *testing.T) {
	in := site()
	in.add("a", "")
	in.Nodes = []Node{node("far", "192.0.2.1"), node("leaving", "10.0.0.12"), node("never", "10.0.0.13"), node("relabelled", "10.0.0.14"),
		node("old", "10.0.0.15"), node("replacement", "192.0.2.2 10.0.0.15"), node(strings.Repeat("z", 253), "10.0.0.16"), node("new", "")}
	in.Nodes[1].Leaving, in.Nodes[2].Selected, in.Nodes[5].Created = true, false, time.Unix(1, 0)
	settle(t, in)
	in.Nodes[3].Selected = false
	p := settle(t, in)
	servers := parseContent(p.Content).Services[0].RealServers
	const want = "[{leaving 10.0.0.12 true} {relabelled 10.0.0.14 true} {replacement 10.0.0.15 false}]"
	if len(servers) != 4 || fmt.Sprint(servers[:3]) != want || len(servers[3].Name) != maxName {
		t.Errorf("got %v, want %s and a shortened name", servers, want)
	}
	if len(p.Events) != 2 || p.Events[0].Reason != NodeSkipped || p.Events[0].Object.Name != "far" {
		t.Errorf("events: %v", p.Events)
	}
	in.Networks, in.Nodes[5].Internal = nil, nil
	if got := Make(in).Content; got != p.Content {
		t.Errorf("while the director has no subnets, and a node no addresses: %s", got)
	}
}

// The controller stops between any two writes, and the source falls back to earlier versions, while more Services than addresses come and
// go.
func TestCrashesChangeNoAddress(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	in := site()
	in.Ranges = prefixes("10.0.0.128/29")
	var history []string
	for step := range 500 {
		if len(in.Services) > 11 {
			in.Services = in.Services[1:] // a random one, as they are shuffled
		}
		in.add(fmt.Sprint("s", step), "").Created = time.Unix(random.Int64N(5), 0)
		p := Make(in)
		random.Shuffle(len(in.Services), reflect.Swapper(in.Services))
		if !reflect.DeepEqual(p, Make(in)) {
			t.Fatalf("step %d: the plan depends on the order", step)
		}
		history = append(history, p.Content)
		in.Content = history[len(history)-1-random.IntN(min(3, len(history)))]
		for _, s := range p.Statuses {
			for _, other := range in.Services {
				if other.Status != nil && (other.Object == s.Object || slices.Equal(other.Status, s.Addresses)) {
					t.Fatalf("step %d: %s gets %v, but %s has %v", step, s.Object, s.Addresses, other.Object, other.Status)
				}
			}
			if random.IntN(2) == 0 {
				in.setStatus(s)
			}
		}
	}
	if vips := parseContent(settle(t, in).Content).VIPs; len(vips) != 8 {
		t.Errorf("the range is not full: %v", vips)
	}
}
