package bypass

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/drover-lb/drover/internal/testutil/tooltest"
)

func TestBansCauseNoListing(t *testing.T) {
	h := newHost(t)
	h.run(input("ip saddr @banned reject\nip saddr vmap @verdicts", "set banned { type ipv4_addr; counter; }",
		"map verdicts { type ipv4_addr : verdict; }") + iptables("-N jail", "-A jail -j RETURN", "-A INPUT -j jail"))
	h.update()
	listed := h.listed
	for _, ban := range []string{
		"",
		"nft add element inet t banned { 192.0.2.1 }",
		"nft delete element inet t banned { 192.0.2.1 }",
		"nft add element inet t verdicts { 192.0.2.1 : drop }",
		"nft insert rule inet t c ip6 saddr 2001:db8::/64 tcp dport 80 ct state new,untracked reject",
		iptables("-I jail 1 -s 192.0.2.1 -j REJECT"),
		iptables("-D jail -s 192.0.2.1 -j REJECT"),
		"nft add table bridge other",
	} {
		h.run(ban)
		if h.update(); h.listed != listed || h.Obstacle(web) != "" {
			t.Errorf("%q has caused a listing, or an obstacle: %s", ban, h.Obstacle(web))
		}
	}
	h.run(iptables("-I jail 1 -s 192.0.2.2 -j REJECT"))
	if h.update() {
		t.Error("a chain's second ban has discarded the results")
	}
}

func TestChangesApplyWithTheNextUpdate(t *testing.T) {
	for _, tc := range []struct{ before, change string }{
		{"", input(limit)},
		{input(""), "nft add rule inet t c ip saddr 192.0.2.1" + limit},
		{input(""), "nft add rule inet t c ip saddr 192.0.2.1 meta length 99 drop"},
		{input("", "chain l {"+limit+"; }"), "nft add rule inet t c ip saddr 192.0.2.1 jump l"},
		{input("limit rate over 9/second jump a", "chain a { }"), "nft add rule inet t a ip saddr 192.0.2.1 drop"},
		{input("tcp dport 80 accept\n" + limit), "nft delete rule inet t c handle 2"},
		{input("tcp dport 80 drop\n" + limit), "nft delete rule inet t c handle 2"},
		{input("tcp dport 80 accept\n" + limit), "nft replace rule inet t c handle 2 ip saddr 192.0.2.1 drop"},
		{input("policy drop\n" + limit), "nft 'chain inet t c { policy accept; }'"},
		{input("policy drop\n" + limit), "nft add rule inet t c ip saddr 192.0.2.1 accept"},
		{input(limit, "flags dormant"), "nft add table inet t"},
		{input("tcp dport @s"+limit, "set s { type inet_service; }"), "nft add element inet t s { 80 }"},
		{input("tcp dport @s accept\n"+limit, "set s { type inet_service; elements = { 80 } }"), "nft flush set inet t s"},
		{input("ip saddr vmap @m", "chain l {"+limit+"; }", "map m { type ipv4_addr : verdict; }"),
			"nft add element inet t m { 192.0.2.1 : jump l }"},
		{input("ip saddr @s drop", "set s { type ipv4_addr; flags dynamic; }"),
			"nft add rule inet t c icmp type echo-request add @s { ip saddr limit rate 1/second }; " +
				"nft add rule inet t c tcp dport 22 add @s { ip saddr limit rate 1/second }"},
	} {
		t.Run("", func(t *testing.T) {
			h := newHost(t)
			ruleCase{tc.before, web, ""}.check(h)
			h.run(tc.change)
			if !h.update() || !strings.Contains(h.Obstacle(web), "must see each packet") {
				t.Errorf("%s\nafter %s: %q", tc.before, tc.change, h.Obstacle(web))
			}
		})
	}
}

func TestChangeDuringThePauseIsAnObstacle(t *testing.T) {
	h := newHost(t)
	h.update()
	h.due = time.Now().Add(time.Hour)
	h.run(input("tcp dport 22 accept"))
	if !h.Update() || h.Obstacle(web) != errChanging.Error() {
		t.Errorf("during the pause: %q", h.Obstacle(web))
	}
	if !h.update() || h.Obstacle(web) != "" {
		t.Errorf("after the pause: %q", h.Obstacle(web))
	}
}

func TestLostNotificationsCauseAListing(t *testing.T) {
	h := newHost(t)
	ruleCase{input(""), web, ""}.check(h)
	const batches, bans = 20, 500 // a batch must fit the socket buffer of nft, which it cannot enlarge in a user namespace
	h.run(fmt.Sprintf("for i in $(seq %d); do yes add rule inet t c ip saddr 192.0.2.1 drop | head -n %d | nft -f -; done", batches, bans))
	h.run("nft add rule inet t c" + limit)
	h.update()
	if got := h.Obstacle(web); !strings.Contains(got, "a limit") || len(h.rules.bases[0].rules) != 1 {
		t.Errorf("obstacle %q, or the bans are kept in memory", got)
	}
}

func TestLegacyTables(t *testing.T) {
	h := newHost(t)
	tooltest.Path(t, "iptables-legacy")
	if err := h.try("iptables-legacy -L; ip6tables-legacy -L"); err != nil {
		t.Skip("the kernel has no legacy iptables:", err)
	}
	for _, tc := range []struct {
		change    string
		four, six bool
	}{
		{"", false, false},
		{"iptables-legacy -A FORWARD -j DROP; iptables-legacy -P INPUT DROP", false, false},
		{"iptables-legacy -A OUTPUT -j ACCEPT", true, false},
		{"iptables-legacy -F; ip6tables-legacy -A INPUT -j ACCEPT", false, true},
	} {
		h.run(tc.change)
		changed := h.update()
		four, six := h.Obstacle(web) != "", h.Obstacle(web6) != ""
		unreported := (four || six) && !changed
		if four != tc.four || six != tc.six || unreported {
			t.Errorf("%s: changed: %t; %q, %q", tc.change, changed, h.Obstacle(web), h.Obstacle(web6))
		}
	}
}
