package initfiles

import (
	"fmt"
	"net/netip"
	"path/filepath"
	"strings"
	"testing"

	"github.com/drover-lb/drover/api/agentconf"
	"github.com/drover-lb/drover/api/spec"
	"github.com/drover-lb/drover/internal/testutil/filetest"
)

func database(port uint16, servers int, writes string) *Cluster {
	c := &Cluster{VIPs: []netip.Addr{netip.MustParseAddr("10.0.0.100")}, Directors: pair, Interface: "eth0", Port: port, Writes: writes}
	for i := range servers {
		c.Servers = append(c.Servers, Node{fmt.Sprint("db", i+1), netip.AddrFrom4([4]byte{10, 0, 0, byte(11 + i)})})
	}
	return c
}

// weights returns the weights of the servers once all agents have joined, and the check of the role if there is one.
func weights(t *testing.T, c *Cluster) (out string) {
	t.Helper()
	f, err := spec.ParseSpec("", []byte(c.site()))
	if err != nil || len(f.Warnings) > 0 {
		t.Fatal(f, err)
	}
	var members []spec.Member
	for _, n := range c.Servers {
		members = append(members, spec.Member{Name: n.Name, Pool: "web", Address: n.Address, Weight: 1, VIPs: c.VIPs})
	}
	s := f.Spec.Expand(members).Services[0]
	for _, r := range s.RealServers {
		out += fmt.Sprint(r.Weight)
	}
	if s.Checks[0].SelectsRole {
		out += " by role, " + s.Scheduler
	}
	return out
}

func TestWrites(t *testing.T) {
	for _, tc := range []struct {
		port         uint16
		servers      int
		writes, want string
	}{
		{5432, 3, "", "refused"}, {3306, 2, "", "refused"}, {389, 2, "", "refused"}, {636, 2, "", "refused"}, {27017, 2, "", "refused"},
		{5432, 1, "", "1"}, {80, 2, "", "11"},
		{5432, 3, WritesOne, "100"}, {3306, 2, WritesOne, "10"}, {9000, 2, WritesOne, "refused"}, {3306, 3, WritesAll, "111"},
		{6379, 1, "", "1"}, {6379, 2, "", "11 by role, fo"}, {6379, 3, "", "111 by role, wlc"}, {6379, 3, WritesOne, "111 by role, wlc"},
		{6379, 3, WritesAll, "111"},
	} {
		c, got := database(tc.port, tc.servers, tc.writes), "refused"
		if c.Validate() == nil {
			got = weights(t, c)
		}
		if got != tc.want {
			t.Errorf("%+v: got %q", tc, got)
		}
	}
	for name, change := range map[string]func(*Cluster){
		"UDP":          func(c *Cluster) { c.Protocol = UDP },
		"two families": func(c *Cluster) { c.VIPs = append(c.VIPs, netip.MustParseAddr("fd00::100")) },
	} {
		c := database(5432, 2, WritesOne)
		change(c)
		if c.checkWrites() == nil {
			t.Errorf("--writes one is accepted with %s", name)
		}
	}
}

func TestManualHasTheCheckOfTheRedisRole(t *testing.T) {
	page := filetest.Read(t, "../../docs/recipes.md")
	for _, step := range redisPrimary(3).steps {
		if !strings.Contains(page, step) {
			t.Errorf("the manual lacks %s", step)
		}
	}
}

func TestAddedServerGetsNoWrites(t *testing.T) {
	for _, tc := range []struct {
		c    *Cluster
		want uint32
	}{{database(5432, 1, ""), 0}, {database(3306, 2, WritesOne), 0}, {database(5432, 2, WritesAll), 1}} {
		root := t.TempDir()
		for _, h := range tc.c.Hosts(strings.Repeat("A", 43) + "=") {
			for name, text := range h.Files {
				filetest.Write(t, filepath.Join(root, h.Dir, name), text)
			}
		}
		set, err := ReadSet(root)
		if err != nil {
			t.Fatal(err)
		}
		if err := set.AddServer(Node{Address: netip.MustParseAddr("10.0.0.21")}, []string{"web"}); err != nil {
			t.Fatal(err)
		}
		agent, err := agentconf.Parse("", []byte(set.Changed()[0].Files[agentFile]))
		if err != nil || agent.Weight != tc.want {
			t.Errorf("%+v: got %+v, %v", tc.c, agent, err)
		}
		err = set.AddServer(Node{Address: netip.MustParseAddr("10.0.0.22")}, []string{"web", "other"})
		if (err != nil) != (tc.want == 0) {
			t.Errorf("%+v: with two pools, got %v", tc.c, err)
		}
	}
}

func TestServerThatIsNoLongerListedGetsNoWrites(t *testing.T) {
	for writes, want := range map[string]bool{WritesOne: true, WritesAll: false} {
		for _, h := range database(5432, 2, writes).Hosts("key") {
			text, agent := h.Files[agentFile]
			if agent && strings.Contains(text, "pool:") && strings.Contains(text, "\nweight: 0") != want {
				t.Errorf("--writes %s:\n%s", writes, text)
			}
		}
	}
}
