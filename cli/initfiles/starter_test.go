//test:pure

package initfiles

import (
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"testing"

	"github.com/drover-lb/drover/api/agentconf"
	"github.com/drover-lb/drover/api/spec"
	"github.com/drover-lb/drover/internal/conf/clusterconf"
)

func cluster(t *testing.T, vips, directors, servers string) *Cluster {
	t.Helper()
	c := &Cluster{Interface: "eth0", Port: 80}
	for _, v := range strings.Fields(vips) {
		c.VIPs = append(c.VIPs, netip.MustParseAddr(v))
	}
	var err error
	if c.Directors, err = ParseNodes(strings.Fields(directors), "director"); err != nil {
		t.Fatal(err)
	}
	if c.Servers, err = ParseNodes(strings.Fields(servers), "web"); err != nil {
		t.Fatal(err)
	}
	return c
}

// The daemons accept the written files, and all voters have the same list.
func TestFilesAreValid(t *testing.T) {
	for _, x := range []struct{ vips, directors, servers, voters string }{
		{"10.0.0.100", "10.0.0.11 10.0.0.12", "10.0.0.11 10.0.0.12 10.0.0.13", "director1 director2 web3"},
		{"10.0.0.100 2001:db8::100", "lb1=10.0.0.5 lb2=10.0.0.6", "a=10.0.0.21 b=10.0.0.22", "lb1 lb2 a"},
		{"10.0.0.100", "10.0.0.5", "10.0.0.21", "director1"},
		{"10.0.0.100", "10.0.0.5 10.0.0.6 10.0.0.7", "10.0.0.21", "director1 director2 director3"},
		{"2001:db8::100", "2001:db8::5 2001:db8::6", "2001:db8::21", "director1 director2 web1"},
	} {
		c := cluster(t, x.vips, x.directors, x.servers)
		if err := c.Validate(); err != nil {
			t.Errorf("%+v: %v", x, err)
			continue
		}
		for _, h := range c.Hosts("key") {
			for name, text := range h.Files {
				var names []string
				switch name {
				case "director.yaml":
					f, err := spec.Parse(name, []byte(text))
					if err != nil {
						t.Errorf("%v\n%s", err, text)
						continue
					}
					for _, v := range f.Cluster.Voters {
						names = append(names, v.Name)
					}
				case "realserver.yaml":
					f, err := agentconf.Parse(name, []byte(text))
					if err != nil {
						t.Errorf("%v\n%s", err, text)
						continue
					}
					if !slices.Contains(strings.Fields(x.voters), f.Cluster.Name) {
						if len(f.Cluster.Voters) > 0 || len(f.Cluster.Join) != len(c.Directors) {
							t.Errorf("a node without a vote must only name the directors' addresses:\n%s", text)
						}
						continue
					}
					for _, v := range f.Cluster.Voters {
						names = append(names, v.Name)
					}
				case "site.yaml":
					if _, err := spec.ParseSpec(name, []byte(text)); err != nil {
						t.Errorf("%v\n%s", err, text)
					}
					continue
				default:
					continue
				}
				if got := strings.Join(names, " "); got != x.voters {
					t.Errorf("%s of %s: voters %s, want %s", name, h.Address, got, x.voters)
				}
			}
		}
	}
}

func TestValidateErrors(t *testing.T) {
	for _, x := range []struct{ vips, directors, servers, want string }{
		{"10.0.0.11", "10.0.0.11", "10.0.0.21", "an address that no host has"},
		{"10.0.0.100", "10.0.0.11 10.0.0.12", "10.0.0.11 10.0.0.12", "need a third vote"},
		{"10.0.0.100", "10.0.0.11 10.0.0.11", "10.0.0.21", "listed twice"},
		{"10.0.0.100", "a=10.0.0.11", "a=10.0.0.21", "two nodes are called a"},
		{"10.0.0.100 10.0.0.100", "10.0.0.11", "10.0.0.21", "10.0.0.100 is listed twice"},
		{"", "10.0.0.11", "10.0.0.21", "virtual IP is missing"},
		{"10.0.0.100", "10.0.0.11", "", "one real server"},
	} {
		if err := cluster(t, x.vips, x.directors, x.servers).Validate(); err == nil || !strings.Contains(err.Error(), x.want) {
			t.Errorf("%+v: %v", x, err)
		}
	}
	c := cluster(t, "10.0.0.100", "10.0.0.11", "10.0.0.21")
	c.Interface = "a-very-long-name"
	if err := c.Validate(); err == nil || !strings.Contains(err.Error(), "1 to 15 bytes") {
		t.Errorf("interface: %v", err)
	}
	for _, text := range []string{"host1", "a b=10.0.0.1", "=10.0.0.1", "10.0.0.1/24", "127.0.0.1", "fe80::1%eth0"} {
		if _, err := ParseNodes([]string{text}, "web"); err == nil {
			t.Errorf("%q is accepted", text)
		}
	}
}

func TestMinServers(t *testing.T) {
	for servers, want := range map[string]int{"10.0.0.21": 0, "10.0.0.21 10.0.0.22": 1} {
		f, err := spec.ParseSpec("site.yaml", []byte(cluster(t, "10.0.0.100", "10.0.0.5", servers).site()))
		if err != nil {
			t.Fatal(err)
		}
		if got := f.Spec.Services[0].MinServers; got != want {
			t.Errorf("%s: min_servers is %d, want %d", servers, got, want)
		}
	}
}

func TestAllDirectorsMustFitAmongTheVoters(t *testing.T) {
	var directors string
	for n := 1; n <= clusterconf.MaxVoters+1; n++ {
		directors += fmt.Sprintf(" 10.0.0.%d", n)
		err := cluster(t, "10.0.0.100", directors, "10.0.1.1").CheckConflicts()
		if (err != nil) != (n > clusterconf.MaxVoters) {
			t.Errorf("%d directors: %v", n, err)
		}
	}
}
