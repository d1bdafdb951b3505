package firewall

import (
	"fmt"
	"net/netip"
	"strings"
	"testing"
)

// nftInput returns the listing of an input chain with rules, each a list of expressions.
func nftInput(t *testing.T, policy string, rules ...string) []Chain {
	text := `{"nftables": [{"chain": {"family": "inet", "table": "t", "name": "c", "hook": "input", "prio": 0, "policy": "` + policy + `"}}`
	for i, r := range rules {
		text += fmt.Sprintf(`, {"rule": {"family": "inet", "table": "t", "chain": "c", "handle": %d, "expr": [%s]}}`, i+1, r)
	}
	chains, err := parseNFTables([]byte(text + "]}"))
	if err != nil {
		t.Fatal(err)
	}
	return chains
}

func nftMatch(left, operator, right string) string {
	return fmt.Sprintf(`{"match": {"op": %q, "left": %s, "right": %s}}, `, operator, left, right)
}

func payload(protocol, field string) string {
	return fmt.Sprintf(`{"payload": {"protocol": %q, "field": %q}}`, protocol, field)
}

const nftAccept, nftDrop = `{"accept": null}`, `{"drop": null}`

func toWeb() Packet {
	return Packet{Link: "eth0", Protocol: "tcp", To: netip.MustParseAddr("10.0.0.100"), Port: 80, State: "new", Flags: ACK}
}

func TestOperators(t *testing.T) {
	port, flags := payload("tcp", "dport"), payload("tcp", "flags")
	masked := func(mask string) string { return `{"&": [` + flags + `, ` + mask + `]}` }
	for _, x := range []struct {
		left, operator, right string
		want                  answer
	}{
		{port, "<", "1024", yes},
		{port, "<", "80", no},
		{port, "<", "0", no},
		{port, "<=", "80", yes},
		{port, "<=", "79", no},
		{port, ">", "80", no},
		{port, ">", "79", yes},
		{port, ">", "65535", no},
		{port, ">=", "80", yes},
		{port, ">=", "81", no},
		{port, "~", "80", maybe},
		{payload("th", "dport"), "<", "81", yes},
		{payload("udp", "dport"), "<", "81", no},
		{payload("ip", "daddr"), "<", `"10.0.0.200"`, maybe},
		{payload("ip", "protocol"), ">", "1", maybe},
		{`{"ct": {"key": "state"}}`, "!", `"new"`, no},
		{flags, "in", `"syn"`, no},
		{flags, "in", `["syn", "ack"]`, yes},
		{flags, "!", `"syn"`, yes},
		{flags, "==", `{"set": ["syn", {"|": ["ack", "psh"]}]}`, no},
		{flags, "==", `"@flags"`, maybe},
		{masked(`["syn", "ack"]`), "==", `"syn"`, no},
		{masked(`{"|": [{"|": ["fin", "syn"]}, "ack"]}`), "==", "16", yes},
		{masked(`"syn"`), "!=", "0", no},
	} {
		p := toWeb()
		r := nftInput(t, "accept", nftMatch(x.left, x.operator, x.right)+nftDrop)[0].Rules[0]
		if got := r.matches[0](&p); got != x.want {
			t.Errorf("%s %s %s: %d, want %d", x.left, x.operator, x.right, got, x.want)
		}
	}
}

func TestLimitOfNew(t *testing.T) {
	const established, isNew = "-m conntrack --ctstate ESTABLISHED -j ACCEPT", "-m conntrack --ctstate NEW "
	const above = "-m hashlimit --hashlimit-above 9/sec --hashlimit-name x "
	const chains = `*filter
:INPUT ACCEPT
:other -
:logs -
:denied -
:allowed -
-A other -m limit --limit 9/sec -j RETURN
-A other -j DROP
-A logs -m limit --limit 9/sec -j RETURN
-A logs -j LOG
-A denied -j logs
-A denied -j DROP
-A allowed -j ACCEPT
-A INPUT `
	input := func(rules ...string) []Chain { return parseIPTables(chains + strings.Join(rules, "\n-A INPUT ")) }
	nftNew := nftMatch(`{"ct": {"key": "state"}}`, "in", `"new"`)
	const over, under = `{"limit": {"rate": 9, "inv": true}}`, `{"limit": {"rate": 9}}`
	for name, x := range map[string]struct {
		chains []Chain
		want   int // the rule's number
	}{
		"a limit for new":        {input("-s 192.0.2.1 -j ACCEPT", isNew+above+"-j DROP"), 2},
		"after established":      {input(established, "-m limit --limit 9/sec -j ACCEPT", "-j DROP"), 2},
		"in another chain":       {input(isNew + "-j other"), 1},
		"as ufw limits":          {input(isNew+"-m recent --set --name DEFAULT --rsource", isNew+"-m recent --update --hitcount 6 -j DROP"), 1},
		"for some clients":       {input("! -s 10.0.0.0/8 " + isNew + "-m set ! --match-set friends src " + above + "-j DROP"), 1},
		"for all packets":        {input(above + "-j DROP"), 0},
		"for SYNs":               {input("-p tcp -m tcp --tcp-flags FIN,SYN,RST,ACK SYN " + isNew + above + "-j DROP"), 0},
		"after the fix":          {input("-p tcp -m tcp ! --tcp-flags FIN,SYN,RST,ACK SYN -j ACCEPT", isNew+above+"-j DROP"), 0},
		"for another port":       {input("-p tcp -m tcp --dport 22 " + isNew + above + "-j DROP"), 0},
		"for unknown ports":      {input("-m set --match-set ports dst " + isNew + above + "-j DROP"), 0},
		"for a log":              {input(isNew+"-m limit --limit 3/min -j LOG", isNew+above+"-j LOG"), 0},
		"for rejections":         {input(established, "-m limit --limit 9/sec -j REJECT"), 0},
		"a list of scanners":     {input(isNew + "-m recent --update --seconds 60 --name scan -j DROP"), 0},
		"untracked":              {append(parseIPTables(notTracked), input(isNew+above+"-j DROP")...), 0},
		"untracked, not new":     {append(parseIPTables(notTracked), input(established, above+"-j DROP")...), 2},
		"without an effect":      {input(isNew+"-m limit --limit 9/sec -j ACCEPT", "-p tcp -m tcp --dport 80 -j ACCEPT", "-j DROP"), 0},
		"for closed ports":       {input("-s 10.0.0.0/8 -j ACCEPT", isNew+above+"-j DROP", "-j DROP"), 0},
		"before a list":          {input(isNew+above+"-j DROP", "-s 10.0.0.0/8 -j ACCEPT", "-j DROP"), 1},
		"before an exception":    {input(isNew+"-m limit --limit 9/sec -j ACCEPT", "-s 10.0.0.0/8 -j ACCEPT", "-j DROP"), 1},
		"in a chain of logs":     {input(isNew + "-j logs"), 0},
		"for a chain of logs":    {input(isNew+above+"-j logs", isNew+"-m limit -j logs", "-s 10.0.0.0/8 -j ACCEPT", "-j DROP"), 0},
		"for a chain that drops": {input(isNew + above + "-j denied"), 1},
		"for an accepting chain": {input(isNew+"-m limit --limit 9/sec -j allowed", "-j DROP"), 1},
		"a jump of some clients": {input("! -s 10.0.0.0/8 " + isNew + "-j other"), 1},
		"a goto before a drop":   {input(isNew+"-g other", "-j DROP"), 1},
		"a jump before a drop":   {input(isNew+"-j other", "-j DROP"), 0},
		"nft: over":              {nftInput(t, "accept", nftNew+over+", "+nftDrop), 1},
		"nft: under":             {nftInput(t, "drop", nftNew+under+", "+nftAccept), 1},
		"nft: under, for a drop": {nftInput(t, "drop", nftNew+under+", "+nftDrop), 0},
		"nft: a meter":           {nftInput(t, "accept", nftNew+`{"set": {"op": "update", "stmt": [`+over+`]}}, `+nftDrop), 1},
		"nft: a meter that bans": {nftInput(t, "accept", nftNew+`{"set": {"stmt": [`+over+`]}}, {"set": {"set": "@bans"}}, `+nftDrop), 1},
		"nft: a list":            {nftInput(t, "accept", nftNew+`{"set": {"op": "add", "set": "@seen"}}, `+nftAccept), 0},
		"nft: a log":             {nftInput(t, "accept", nftNew+over+`, {"log": null}`), 0},
	} {
		got := 0
		if _, r := LimitOfNew(x.chains, toWeb()); r != nil {
			got = r.Number
		}
		if got != x.want {
			t.Errorf("%s: rule %d, want %d", name, got, x.want)
		}
	}
}

func TestQuoteRules(t *testing.T) {
	s := Ruleset{Chains: nftInput(t, "drop", nftAccept, `{"limit": {"rate": 9}}, `+nftAccept)}
	const listing = "table inet t { # handle 2\n\tchain c { # handle 3\n\t\tlimit rate 9/second accept # handle 2\n\t}\n}\n" +
		"table ip t { # handle 3\n\tchain c { # handle 1\n\t\tdrop # handle 2\n"
	if err := s.quoteRules(strings.NewReader(listing)); err != nil || s.Chains[0].Rules[1].Text != "limit rate 9/second accept" {
		t.Errorf("%q, %v", s.Chains[0].Rules[1].Text, err)
	}
}
