package plan

import (
	"fmt"
	"maps"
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
		Networks: prefixes("10.0.0.5/24 fd00::5/64"), Source: "k8s", Settings: Settings{HealthPort: 10256}}
}

// add adds a Service that is younger than the others.
func (in *Input) add(name, status string) *Service {
	in.Services = append(in.Services, Service{Object: Object{Kind: "Service", Namespace: "default", Name: name}, Managed: true,
		Created: time.Unix(int64(len(in.Services)), 0), Families: []Family{IPv4}, Ports: []Port{{"TCP", 80}}, Status: addresses(status)})
	return &in.Services[len(in.Services)-1]
}

func (s *Service) annotate(key, value string) *Service {
	if s.Annotations == nil {
		s.Annotations = make(map[string]string)
	}
	s.Annotations[key] = value
	return s
}

func (s *Service) on(ports ...int32) *Service {
	s.Ports = nil
	for _, p := range ports {
		s.Ports = append(s.Ports, Port{"TCP", p})
	}
	return s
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
		{"a request for a taken address", two, func(in *Input) { in.add("a", "").annotate(Annotation, "10.0.0.128"); in.add("b", "10.0.0.128") },
			"[] [10.0.0.128] / [10.0.0.128]", "10.0.0.128 is used by Service default/b"},
		{"a request moves a Service, and frees its address", two, func(in *Input) {
			in.add("a", "10.0.0.128").annotate(Annotation, "10.0.0.129")
			in.add("b", "")
		}, "[10.0.0.129] [10.0.0.128] / [10.0.0.128 10.0.0.129]", ""},
		{"a running Service with a bad request", "", func(in *Input) { in.add("a", "10.0.0.128").annotate(Annotation, "192.0.2.1") },
			"[10.0.0.128] / [10.0.0.128]", "192.0.2.1 is outside"},
		{"a malformed request", "", func(in *Input) { in.add("a", "").annotate(Annotation, "10.0.0.128/32") }, "[] / []", "not an IP address"},
		{"a request for another family", both, func(in *Input) { in.add("a", "").annotate(Annotation, "fd00::100") },
			"[] / []", "not include IPv6"},
		{"contradictory requests", two, func(in *Input) {
			s := in.add("a", "")
			s.annotate(Annotation, "10.0.0.128").LoadBalancerIP = "10.0.0.129"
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
			in.Services[0].annotate(Annotation, "10.0.0.129")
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
		{"a node on a second network", "", func(in *Input) {
			in.add("a", "")
			in.Nodes[0].Internal, in.Nodes[0].External = addresses("172.16.0.1"), addresses("10.0.0.11")
		}, "[10.0.0.128] / [10.0.0.128]", ""},
		{"k3s has left the addresses of nodes", "", func(in *Input) { in.add("a", "10.0.0.10 10.0.0.11") }, "[10.0.0.128] / [10.0.0.128]", ""},
		{"the previous balancer still answers", two, func(in *Input) { in.add("a", "10.0.0.128"); in.InUse = addresses("10.0.0.128") },
			"[10.0.0.128] / []", "take over as soon as"},
		{"a Service is being deleted", "", func(in *Input) {
			s := in.add("a", "10.0.0.128")
			s.Managed, s.Deleting, s.Finalizer = false, true, "x"
		}, "[] / []", "waits for the finalizer x"},
		{"a misspelled annotation", "", func(in *Input) { in.add("a", "").annotate("drover-lb.github.io/address", "10.0.0.129") },
			"[10.0.0.128] / [10.0.0.128]", "does not exist"},

		{"statuses share an address", two, func(in *Input) { in.add("a", "10.0.0.128"); in.add("b", "10.0.0.128").on(22).HealthPort = 32000 },
			"[10.0.0.128] [10.0.0.128] / [10.0.0.128]", ""},
		{"a key shares an address", two, func(in *Input) {
			in.add("a", "10.0.0.129").annotate("metallb.io/allow-shared-ip", "k")
			in.add("b", "").on(22).annotate(SharingAnnotation, "k")
		}, "[10.0.0.129] [10.0.0.129] / [10.0.0.129]", ""},
		{"a key moves no Service", two, func(in *Input) {
			in.add("a", "10.0.0.128").annotate(SharingAnnotation, "k")
			in.add("b", "10.0.0.129").on(22).annotate(SharingAnnotation, "k")
		}, "[10.0.0.128] [10.0.0.129] / [10.0.0.128 10.0.0.129]", ""},
		{"sharing needs the consent of both", two, func(in *Input) {
			in.add("a", "").LoadBalancerIP = "10.0.0.128"
			in.add("b", "").on(22).annotate(SharingAnnotation, "k").LoadBalancerIP = "10.0.0.128"
		}, "[10.0.0.128] [] / [10.0.0.128]", "to share it"},
		{"sharing needs different ports", "", func(in *Input) {
			in.add("a", "").annotate(SharingAnnotation, "k")
			in.add("b", "").on(22, 80).annotate(SharingAnnotation, "k").LoadBalancerIP = "10.0.0.128"
		}, "[] [10.0.0.128] / [10.0.0.128]", "is free"},
		{"kube-vip shares between equal requests", two, func(in *Input) {
			in.add("a", "").annotate(kubeVIPAddresses, "10.0.0.129")
			in.add("b", "").on(22).annotate(kubeVIPAddresses, "10.0.0.129")
		}, "[10.0.0.129] [10.0.0.129] / [10.0.0.129]", ""},
		{"Cilium shares within a namespace", "", func(in *Input) {
			in.add("a", "").annotate(ciliumKeys[0], "k").annotate(ciliumNamespaces[0], "x, y")
			in.add("b", "").on(22).annotate(ciliumKeys[0], "k").annotate(ciliumNamespaces[0], "*").Namespace = "x"
			in.add("c", "").on(23).annotate(ciliumKeys[0], "k").Namespace = "y"
		}, "[10.0.0.128] [10.0.0.128] [] / [10.0.0.128]", "is free"},
		{"an older Service takes no port of a shared address", two, func(in *Input) {
			in.add("a", "10.0.0.128").on(22)
			in.add("b", "10.0.0.128")
			in.Content = Make(in).Content
			in.Services[0].on(22, 80)
		}, "[10.0.0.128] [10.0.0.128] / [10.0.0.128]", "tcp/80 is not served, because Service default/b has it"},

		{"a foreign annotation chooses the first address", two, func(in *Input) {
			in.add("a", "")
			in.add("b", "").annotate("metallb.io/loadBalancerIPs", "10.0.0.128")
		}, "[10.0.0.129] [10.0.0.128] / [10.0.0.128 10.0.0.129]", ""},
		{"a foreign annotation moves no Service", two, func(in *Input) {
			in.add("a", "10.0.0.129").annotate("lbipam.cilium.io/ips", "10.0.0.128")
		}, "[10.0.0.129] / [10.0.0.129]", "only chooses a first address"},
		{"a malformed foreign annotation", "", func(in *Input) { in.add("a", "").annotate(kubeVIPAddresses, "x") }, "[] / []", "not an IP"},
		{"named ranges", two, func(in *Input) {
			in.Settings.Ranges = []Range{{Name: "public", Addresses: prefixes("10.0.0.129/32 192.0.2.0/24")}}
			in.add("a", "")
			in.add("b", "")
			in.add("c", "").annotate("metallb.io/address-pool", "public")
		}, "[10.0.0.128] [] [10.0.0.129] / [10.0.0.128 10.0.0.129]", "is free"},
		{"an unknown range", two, func(in *Input) {
			in.add("a", "").annotate(RangeAnnotation, "x")
			in.add("b", "10.0.0.128").annotate(RangeAnnotation, "x")
		}, "[] [10.0.0.128] / [10.0.0.128]", "not one of the ranges"},

		{"the annotation for source ranges", two, func(in *Input) {
			in.add("a", "").annotate(sourceRangesAnnotation, "192.0.2.0/24").LoadBalancerIP = "10.0.0.129"
			in.add("b", "10.0.0.128").annotate(sourceRangesAnnotation, "192.0.2.0/24")
		}, "[] [10.0.0.128] / []", "nothing enforces"},
		{"source ranges close a family that is served", both, func(in *Input) {
			dual(in.add("a", ""), false)
			settle(t, in)
			in.Services[0].SourceRanges = []string{"192.0.2.0/24"}
		}, "[10.0.0.128 fd00::100] / [10.0.0.128]", "IPv6 is not served"},
		{"source ranges close a Service whose change is rejected", "", func(in *Input) {
			in.add("a", "")
			settle(t, in)
			in.Services[0].annotate(sourceRangesAnnotation, "192.0.2.0/24")
			in.Rejected = map[Object]string{in.Services[0].Object: "too large"}
		}, "[10.0.0.128] / []", "nothing enforces"},
		{"the field overrides that annotation", "", func(in *Input) {
			in.add("a", "").annotate(sourceRangesAnnotation, "192.0.2.0/24").SourceRanges = []string{" 192.0.2.0/24"}
		}, "[10.0.0.128] / [10.0.0.128]", ""},
		{"source ranges for one of two families", both, func(in *Input) {
			dual(in.add("a", ""), false)
			in.Services[0].SourceRanges = []string{"192.0.2.0/24"}
		}, "[10.0.0.128] / [10.0.0.128]", "no IPv6 range"},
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
			`"checks":[{"type":"http","path":"rip","port":10256,"uri":"/healthz"}],"health":{"on_fail":"weight_0","panic_threshold":99},` +
			`"real_servers": &IPv4 [{"name":"n1","address":"10.0.0.11"}] }`},
		{func() { in.Settings.HealthPort = 0 }, `[{"type":"icmp","path":"rip"}]`},
		{func() { s.HealthPort = 32000 }, `"port":32000,"uri":"/healthz","weight_header":"X-Load-Balancing-Endpoint-Weight"`},
		{func() { s.Affinity = 600 }, `"persistence":"600s"`},
		{func() { in.Nodes = nil }, `"real_servers": &IPv4 []`},
	} {
		x.change()
		if got := Make(in).Content; !strings.Contains(got, x.want) {
			t.Errorf("got %s, want %s", got, x.want)
		}
	}
}

func names(content string) (out []string) {
	for _, s := range parseContent(content).Services {
		out = append(out, s.Name)
	}
	return out
}

func TestNamesOfOtherSources(t *testing.T) {
	in := site()
	in.add("a", "").on(80, 81)
	in.Taken = map[string]bool{"default.a.tcp-80": true}
	settle(t, in)
	in.Taken = nil
	if got, want := fmt.Sprint(names(settle(t, in).Content)), "[default.a.tcp-80.k8s default.a.tcp-81]"; got != want {
		t.Errorf("got %s, want %s", got, want)
	}
}

func TestGrowthEvictsNothing(t *testing.T) {
	in := site()
	in.Ranges = prefixes("10.0.0.128/30")
	ports := make([]int32, 200)
	for i := range ports {
		ports[i] = int32(i + 1)
	}
	in.add("large", "").on(ports...)
	in.add("small", "")
	before := names(settle(t, in).Content)
	in.Networks = prefixes("10.0.0.0/8")
	for i := range maxServers / len(ports) {
		in.Nodes = append(in.Nodes, node(fmt.Sprint("m", i), fmt.Sprintf("10.1.%d.%d", i/256, i%256)))
	}
	in.Services[1].on(80, 81)
	in.add("new", "")
	p := settle(t, in)
	if got := names(p.Content); !slices.Equal(got, before) || in.Services[2].Status != nil {
		t.Errorf("%d services instead of %d, and the new Service has %v", len(got), len(before), in.Services[2].Status)
	}
	if n := strings.Count(fmt.Sprint(p.Events), "would exceed"); n != 2 {
		t.Errorf("%d warnings about the size, want 2", n)
	}
}

func TestHeldServiceLeavesRemovedRange(t *testing.T) {
	in := site()
	a := in.add("a", "")
	settle(t, in)
	in.Ranges, in.Rejected = prefixes("10.0.0.129/32"), map[Object]string{a.Object: "rejected"}
	if p := settle(t, in); strings.Contains(p.Content, "10.0.0.128") {
		t.Errorf("the director would reject %s", p.Content)
	}
}

func TestTotalOutage(t *testing.T) {
	const a, b = "default.a.tcp-80", "default.b.tcp-80"
	exclude := func(in *Input) {
		for i := range in.Nodes {
			in.Nodes[i].Leaving = true
		}
	}
	for name, x := range map[string]struct {
		change func(*Input)
		want   string
	}{
		"no pods":         {func(in *Input) { in.Outages = map[string]Outage{a: {Idle: true}, b: {Failure: "status 503"}} }, ""},
		"one is rejected": {func(in *Input) { in.Outages = map[string]Outage{a: {Rejected: true}} }, ""},
		"all are":         {func(in *Input) { in.Outages = map[string]Outage{a: {Rejected: true}, b: {Rejected: true}} }, "cannot program"},
		"all are skipped": {func(in *Input) { in.Skipped = map[string]string{a: "no IPVS", b: "no IPVS"} }, "no IPVS"},
		"no nodes":        {exclude, "node.kubernetes.io/exclude-from-external-load-balancers"},
		"nor Services":    {func(in *Input) { exclude(in); in.Services = nil }, ""},
	} {
		in := site()
		in.Ranges = prefixes("10.0.0.128/31")
		in.add("a", "")
		in.add("b", "")
		settle(t, in)
		x.change(in)
		if got := settle(t, in).Outage; !strings.Contains(got, x.want) || (got == "") != (x.want == "") {
			t.Errorf("%s: got %q, want %q", name, got, x.want)
		}
	}
}

func TestEventsFollowHealth(t *testing.T) {
	for _, x := range []struct {
		name    string
		outages map[string]Outage
		want    string
	}{
		{"served", map[string]Outage{}, "[{default/a EnsuredLoadBalancer the directors forward 10.0.0.128}]"},
		{"not checked yet", map[string]Outage{"default.a.tcp-80": {Checking: true}}, "[]"},
		{"no pods", map[string]Outage{"default.a.tcp-80": {Idle: true}}, "UnAvailableLoadBalancer no node can serve 10.0.0.128: external"},
		{"the end of a drain, with the policy Cluster", map[string]Outage{"default.a.tcp-80": {Idle: true}}, "[]"},
		{"the kernel rejects it", map[string]Outage{"default.a.tcp-80": {Rejected: true, Failure: "no wrr"}},
			"[{default/a UnAvailableLoadBalancer the active director cannot program 10.0.0.128: no wrr}]"},
		{"checks fail", map[string]Outage{"default.a.tcp-80": {Failure: "n1: timeout"}}, "none passes its check: n1: timeout}]"},
	} {
		t.Run(x.name, func(t *testing.T) {
			in := site()
			in.add("a", "")
			in.Outages = x.outages
			if x.name == "no pods" {
				in.Services[0].HealthPort = 30000
			}
			if first := Make(in).Events; slices.ContainsFunc(first, Event.Confirms) {
				t.Errorf("confirmed before the source has it: %v", first)
			}
			if got := fmt.Sprint(settle(t, in).Events); !strings.Contains(got, x.want) {
				t.Errorf("got %s, want %s", got, x.want)
			}
			in.Services[0].Managed = false
			if got := Make(in).Events; len(got) != 1 || got[0].Reason != Deleted {
				t.Errorf("after a change of its type: %v", got)
			}
		})
	}
}

func TestRebootWithoutHealthPort(t *testing.T) {
	in := site()
	in.add("a", "")
	in.Nodes, in.HealthPort = append(in.Nodes, node("n2", "10.0.0.12")), PortClosed
	for _, x := range []struct {
		name    string
		kubelet PortState
		unready [2]bool
		want    string
	}{
		{"a firewall on one node", PortUnknown, [2]bool{}, "icmp false false"},
		{"no firewall", PortOpen, [2]bool{}, "tcp false false"},
		{"a reboot", PortUnknown, [2]bool{}, "tcp false false"},
		{"a reboot behind a firewall", PortClosed, [2]bool{false, true}, "icmp false true"},
		{"no node is ready", PortClosed, [2]bool{true, true}, "icmp false false"},
	} {
		in.KubeletPort, in.Nodes[0].Unready, in.Nodes[1].Unready = x.kubelet, x.unready[0], x.unready[1]
		s := parseContent(settle(t, in).Content).Services[0]
		if got := fmt.Sprint(s.Checks[0].Type, " ", s.RealServers[0].Drain, s.RealServers[1].Drain); got != x.want {
			t.Errorf("%s: got %s, want %s", x.name, got, x.want)
		}
	}
}

func TestClosedHealthPort(t *testing.T) {
	in := site()
	in.add("a", "")
	settle(t, in)
	in.Nodes = append(in.Nodes, node("joining", "10.0.0.12"))
	in.Nodes[0].Unready, in.Nodes[1].Unready = true, true
	for _, x := range []struct {
		name  string
		state PortState
		want  string
	}{
		{"closed", PortClosed, "icmp [n1]"},
		{"no node replies", PortUnknown, "icmp [n1]"},
		{"open", PortOpen, "http [n1]"},
	} {
		in.HealthPort = x.state
		c := parseContent(settle(t, in).Content)
		if got := fmt.Sprint(c.Services[0].Checks[0].Type, " ", slices.Sorted(maps.Keys(c.servers()))); got != x.want {
			t.Errorf("%s: got %s, want %s", x.name, got, x.want)
		}
	}
}

func TestReadsContentOfEarlierVersion(t *testing.T) {
	in := site()
	in.Ranges = prefixes("10.0.0.128/26")
	in.add("a", "")
	in.Content = `{"vips": ["10.0.0.150"], "services": [{"name":"default.a.tcp-80","address":"10.0.0.150","port":80,"protocol":"tcp",` +
		`"checks":[{"type":"icmp","path":"rip"}],"real_servers":[{"name":"n1","address":"10.0.0.11"}]}]}`
	if p := settle(t, in); fmt.Sprint(in.Services[0].Status, names(p.Content)) != "[10.0.0.150] [default.a.tcp-80]" {
		t.Errorf("got %v in %s", in.Services[0].Status, p.Content)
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

func TestDirectorsEnforceTheAnnotationForSourceRanges(t *testing.T) {
	in := site()
	in.ClientLists = true
	in.add("a", "").annotate(sourceRangesAnnotation, "192.0.2.7/24, 2001:db8::/32,198.51.100.1/32")
	in.add("b", "").SourceRanges = []string{"192.0.2.0/24"}
	const list = `"clients":{"allow":["192.0.2.0/24","198.51.100.1/32"]}`
	if p := settle(t, in); strings.Count(p.Content, `"clients"`) != 1 || !strings.Contains(p.Content, list) {
		t.Fatalf("want only %s in\n%s", list, p.Content)
	}
	in.ClientLists = false // as without a response to the last report
	if p := Make(in); p.Content != in.Content {
		t.Errorf("the source changes to\n%s", p.Content)
	}
	in.Services[0].annotate(sourceRangesAnnotation, "198.51.100.1/32")
	in.Rejected = map[Object]string{in.Services[0].Object: "too large"}
	if p := Make(in); strings.Contains(p.Content, "default.a.") {
		t.Errorf("a Service whose narrower list is rejected keeps the wider one:\n%s", p.Content)
	}
}
