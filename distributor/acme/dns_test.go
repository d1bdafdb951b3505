//test:soak-distributor
//test:first

package acme

import (
	"crypto/rand"
	"encoding/base64"
	"fmt"
	"net"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/miekg/dns"

	"github.com/drover-lb/drover/internal/conf/distconf"
	"github.com/drover-lb/drover/internal/testutil/filetest"
	"github.com/drover-lb/drover/internal/testutil/nettest"
	"github.com/drover-lb/drover/internal/testutil/polltest"
	"github.com/drover-lb/drover/internal/testutil/tooltest"
)

// startBIND runs a name server for example.com, in which _acme-challenge.alias is an alias into the zone acme.example.net. It returns its
// address, and the file of the key that may update both zones.
func startBIND(t *testing.T) (address, keyFile string) {
	program := tooltest.Path(t, "named")
	dir, at := t.TempDir(), nettest.Free(t)
	keyFile = filepath.Join(dir, "acme-tsig.key")
	filetest.Write(t, keyFile, fmt.Sprintf("key \"acme-key\" {\n\talgorithm hmac-sha256;\n\tsecret %q;\n};\n", newSecret()))
	const zone = "$TTL 60\n@ SOA ns admin 1 60 60 60 60\n@ NS ns\nns A 127.0.0.1\n"
	filetest.Write(t, filepath.Join(dir, "com"), zone+"_acme-challenge.alias CNAME alias.acme.example.net.\n"+
		"*.site CNAME lb.provider.example.\n")
	filetest.Write(t, filepath.Join(dir, "net"), zone)
	filetest.Write(t, filepath.Join(dir, "named.conf"), fmt.Sprintf(`include %q;
controls {};
options { directory %q; pid-file none; session-keyfile none; recursion no; notify no; dnssec-validation no;
	listen-on port %d { 127.0.0.1; }; listen-on-v6 { none; }; };
zone "example.com" { type primary; file "com"; allow-update { key acme-key; }; };
zone "acme.example.net" { type primary; file "net"; allow-update { key acme-key; }; };
`, keyFile, dir, at.Port()))
	cmd := exec.CommandContext(t.Context(), program, "-g", "-n", "1", "-c", filepath.Join(dir, "named.conf"))
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = cmd.Wait() })
	for _, name := range []string{"example.com.", "acme.example.net."} {
		polltest.Until(t, "the name server has "+name, func() bool { return len(records(at.String(), name, dns.TypeSOA)) > 0 })
	}
	return at.String(), keyFile
}

func newSecret() string { return base64.StdEncoding.EncodeToString([]byte(rand.Text())) }

func records(server, name string, kind uint16) []dns.RR {
	reply, _, err := (&dns.Client{Net: "tcp"}).Exchange(new(dns.Msg).SetQuestion(name, kind), server)
	if err != nil {
		return nil
	}
	return reply.Answer
}

func TestExampleOfWildcard(t *testing.T) {
	server, keyFile := startBIND(t)
	a := startAuthority(t, server, nil)
	_, text, _ := strings.Cut(filetest.Read(t, "../../docs/distributor-access.md"), "# wildcard.yaml\n")
	text, _, _ = strings.Cut(text, "```")
	m := manage(t, strings.NewReplacer("10.0.0.53", server, "acme-tsig.key", keyFile, "30s", "0s",
		"email: admin@example.com", strings.ReplaceAll(a.keys, ", ", "\n      ")).Replace(text))
	if list := settled(t, m); len(list) != 2 || list[0].Name != "*.apps.example.com" || list[0].Error+list[1].Error != "" {
		t.Errorf("got %+v", list)
	}
	if left := records(server, "_acme-challenge.apps.example.com.", dns.TypeTXT); len(left) > 0 {
		t.Errorf("records are left: %v", left)
	}

	d := &distconf.DNSUpdate{Server: server, KeyName: "acme-key", KeyFile: keyFile, Algorithm: "hmac-sha256"}
	if err := changeRecord(t.Context(), d, recordOf("alias.example.com"), "x", true); err != nil ||
		len(records(server, "alias.acme.example.net.", dns.TypeTXT)) != 1 {
		t.Errorf("an alias is not followed: %v", err)
	}
	if err := changeRecord(t.Context(), d, recordOf("example.org"), "x", true); err == nil || !strings.Contains(err.Error(), "no zone") {
		t.Errorf("in another zone: %v", err)
	}
	d.KeyFile = filetest.Temp(t, "wrong", newSecret()+"\r\n")
	if err := changeRecord(t.Context(), d, recordOf("example.com"), "x", true); err == nil || !strings.Contains(err.Error(), "was rejected") {
		t.Errorf("with a wrong key: %v", err)
	}
}

func TestAliasOfAWildcardIsNotFollowed(t *testing.T) {
	server, keyFile := startBIND(t)
	d := &distconf.DNSUpdate{Server: server, KeyName: "acme-key", KeyFile: keyFile, Algorithm: "hmac-sha256"}
	for _, name := range []string{"*.site.example.com", "www.site.example.com"} {
		for _, add := range []bool{true, false} {
			err := changeRecord(t.Context(), d, recordOf(name), "x", add)
			if got := records(server, recordOf(name), dns.TypeTXT); err != nil || len(got) != 1 || (got[0].Header().Rrtype == dns.TypeTXT) != add {
				t.Errorf("%s, add %v: got %v, %v", name, add, got, err)
			}
		}
	}
}

func TestUnsignedReplyIsRejected(t *testing.T) {
	l := nettest.Serve(t, "tcp", "127.0.0.1:0", func(c net.Conn) {
		conn := &dns.Conn{Conn: c}
		if q, _ := conn.ReadMsg(); q != nil {
			_ = conn.WriteMsg(new(dns.Msg).SetReply(q))
		}
	})
	d := &distconf.DNSUpdate{Server: l.Addr().String(), KeyName: "k", KeyFile: filetest.Temp(t, "key", newSecret()), Algorithm: "hmac-sha256"}
	if err := changeRecord(t.Context(), d, recordOf("example.com"), "x", true); err == nil || !strings.Contains(err.Error(), "not signed") {
		t.Errorf("got %v", err)
	}
}

func TestDNSHook(t *testing.T) {
	dir := t.TempDir()
	hook, calls := filepath.Join(dir, "hook"), filepath.Join(dir, "calls")
	filetest.Write(t, hook, `case "$2" in *denied*) echo "no such zone"; exit 3; esac; echo "$@" >>`+calls)
	filetest.Write(t, calls, "")
	l := nettest.Listen(t, "tcp", "127.0.0.1:0")
	serveRecordsOf(t, l, calls)
	a := startAuthority(t, l.Addr().String(), nil)
	a.keys += ", dns: {delay: 0s, command: [/bin/sh, " + hook + "]}"
	list := settled(t, manage(t, a.site(`"*.site.example", denied.example`)))
	if list[0].Error != "" || !strings.Contains(list[1].Error, "present: exit status 3: no such zone") {
		t.Errorf("got %+v", list)
	}
	present, cleanup, _ := strings.Cut(strings.TrimSpace(filetest.Read(t, calls)), "\n")
	if !strings.HasPrefix(present, "present _acme-challenge.site.example. ") || cleanup != strings.Replace(present, "present", "cleanup", 1) {
		t.Errorf("the hook was called with %q and %q", present, cleanup)
	}
}

// serveRecordsOf serves the TXT record from the first call of a hook.
func serveRecordsOf(t *testing.T, l net.Listener, calls string) {
	s := &dns.Server{Listener: l, Handler: dns.HandlerFunc(func(w dns.ResponseWriter, q *dns.Msg) {
		reply := new(dns.Msg).SetReply(q)
		if f := strings.Fields(filetest.Read(t, calls)); len(f) == 3 && q.Question[0].Name == f[1] && q.Question[0].Qtype == dns.TypeTXT {
			reply.Answer = []dns.RR{&dns.TXT{Hdr: dns.RR_Header{Name: f[1], Rrtype: dns.TypeTXT, Class: dns.ClassINET}, Txt: f[2:]}}
		}
		_ = w.WriteMsg(reply)
	})}
	go func() { _ = s.ActivateAndServe() }()
}
