//test:pure

package keepalived

import (
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/drover-lb/drover/api/spec"
	"github.com/drover-lb/drover/cli/importer"
	"github.com/drover-lb/drover/internal/host/program"
	"github.com/drover-lb/drover/internal/testutil/filetest"
)

// The tests assume a host that has all scripts, and none of keepalived's users, unless they call onThisHost.
var realHasUser = hasUser

func init() { onImaginedHost() }

func onImaginedHost() {
	hasUser, findObstacle = func(string) bool { return false }, func([]string, string) *program.Obstacle { return nil }
}

func onThisHost(t *testing.T) {
	hasUser, findObstacle = realHasUser, program.FindObstacle
	t.Cleanup(onImaginedHost)
}

// files writes files and returns the path of the first.
func files(t testing.TB, list ...string) string {
	t.Helper()
	dir := t.TempDir()
	for i := 0; i < len(list); i += 2 {
		path := filepath.Join(dir, list[i])
		filetest.Write(t, path, list[i+1])
	}
	return filepath.Join(dir, list[0])
}

// statements returns the statements of a file after all substitutions, indented by their braces.
func statements(t *testing.T, id string, list ...string) (string, error) {
	t.Helper()
	path := files(t, list...)
	r := newReader(id, dialect{installed: func() Version { return 0 }})
	if err := r.file(path, importer.Place{}, 0); err != nil {
		return "", err
	}
	text, indent := "", ""
	for _, s := range r.out {
		switch {
		case s.outcome != 0:
		case s.Words[0] == "{":
			indent += " "
		case s.Words[0] == "}":
			indent = indent[1:]
		default:
			text += indent + strings.Join(s.Words, "|") + "\n"
		}
	}
	return strings.ReplaceAll(text, filepath.Dir(path), "/etc/keepalived"), nil
}

func TestLines(t *testing.T) {
	for _, tc := range []struct{ name, in, want string }{
		{"comments", "a b # c\nd!e\n#f\n", "a|b\nd\n"},
		{"no comments", `a "b # c" d\#e`, "a|b # c|d\n"},
		{"quotes", "a \"b c\" 'd e' f\"g h\"i\n", "a|b c|'d|e'|f|g h|i\n"},
		{"blocks", "a {\n b {\n  c\n }\n}\nd { e 1\n}\nf\n{\n g\n}", "a\n b\n  c\nd\n e|1\nf\n g\n"},
		{"conditions", "@low a\n@high b\n@^low c\n@^high d\n", "b\nc\n"},
		{"parameters", "$A=10.2.${B}\n$B=0\n${A}.100/32\n$B=10\n${A}.100/32\n", "10.2.0.100/32\n10.2.10.100/32\n"},
		{"unknown parameters stay", "a $C ${B}\n", "a|$C|$\n B\n"},
		{"parameters with conditions", "@high $P=240\n@low $P=200\na $P\n", "a|240\n"},
		{"predefined", "a ${_PWD}/x \"${_HASH}1\" ${_RANDOM 5 5} ${_BANG}b\n", "a|/etc/keepalived/x|#1|5\n"},
		{"several lines", "$V= \\\nv ${N} { \\\n @high p 1 \\\n @low p 2 \\\n}\n$N=0\n$V\n$N=1\n$V\n", "v|0\n p|1\nv|1\n p|1\n"},
		{"nested", "$R= \\\nr $N\n$V= \\\nv { \\\n $N=1 \\\n $R \\\n $N=2 \\\n $R \\\n}\n$V\n", "v\n r|1\n r|2\n"},
		{"sequence", "~SEQ(S, 0, 3) ip 10.0.${S}.1\n~SEQ(T, 2) t $T\n", "ip|10.0.0.1\nip|10.0.1.1\nip|10.0.2.1\nip|10.0.3.1\nt|1\nt|2\n"},
		{"hexadecimal sequence", "~SEQx(S, 0x90, 0x10, 0xb0) fe80::${S}\n", "fe80::90\nfe80::a0\nfe80::b0\n"},
		{"sequence in a sequence, downwards", "~SEQ(A,2,-1,1) ~SEQ(B,1,2) $A $B\n", "2|1\n2|2\n1|1\n1|2\n"},
		{"lists", "~LST({IP, IP1}, {10,1},{20,4}) 192.168.${IP}.${IP1}\n~LST(X, a, b) $X\n", "192.168.10.1\n192.168.20.4\na\nb\n"},
		{"byte-order mark and Windows", "\ufeffa b\r\nc {\r\nd\r\n}\r\n", "\ufeffa|b\nc\n d\n"},
	} {
		t.Run(tc.name, func(t *testing.T) {
			got, err := statements(t, "high", "keepalived.conf", tc.in)
			if err != nil || got != tc.want {
				t.Errorf("%v\n%s\nwanted\n%s", err, got, tc.want)
			}
		})
	}
}

func TestIncludes(t *testing.T) {
	got, err := statements(t, "", "keepalived.conf", "a\ninclude conf.d/*.conf\ninclude {x,conf.d/y}.inc\nb\n",
		"conf.d/1.conf", "one\ninclude more/2.conf\n", "conf.d/more/2.conf", "two\n", "conf.d/3.conf", "three\n", "conf.d/y.inc", "y\n")
	if want := "a\none\ntwo\nthree\ny\nb\n"; err != nil || got != want {
		t.Errorf("%v\n%s\nwanted\n%s", err, got, want)
	}
}

func TestComputedIncludes(t *testing.T) {
	for name, tc := range map[string]struct{ text, want string }{
		"parameter":   {"$DIR=d\ninclude ${DIR}/1.conf\n", "one\n"},
		"_PWD":        {"include d/nested\n", "two\n"},
		"condition":   {"@lb1 include d/1.conf\n@lb2 include d/2.conf\n", "one\n"},
		"sequence":    {"~SEQ(N,2,-1,1) include d/${N}.conf\n", "two\none\n"},
		"class":       {"include d/[[:digit:]].conf\n", "one\ntwo\n"},
		"itself":      {"a\ninclude *.conf\n", "a\n"},
		"hidden file": {"include d/*.conf\n", "one\ntwo\n"},
	} {
		t.Run(name, func(t *testing.T) {
			got, err := statements(t, "lb1", "keepalived.conf", tc.text,
				"d/1.conf", "one\n", "d/2.conf", "two\n", "d/.1.conf", "old\n", "d/nested", "include ${_PWD}/2.conf\n")
			if err != nil || got != tc.want {
				t.Errorf("got %q, want %q: %v", got, tc.want, err)
			}
		})
	}
}

func TestErrorsHaveLocations(t *testing.T) {
	for _, tc := range []struct{ in, want string }{
		{"vrrp_instance A {\n priority {{ priority }}\n}\n", ":2: {{ and {% belong to a template"},
		{"$A=${B}\n$B=${A}\nx ${A}\n", ":3: the parameters of this line refer to each other in an endless loop"},
		{"$A= \\\n x \\\n $A \\\n x\n\n$A\n", ":6: definitions are nested more than 100 deep"},
		{"~SEQ(A,1,1000000000) x\n", ":1: ~SEQ(A,1,1000000000): it produces more than 500000 lines"},
		{"~SEQ(A,1,100000) ~SEQ(B,1,100000) x\n", ":1: definitions and sequences produce more than 500000 lines"},
	} {
		_, err := Read(files(t, "keepalived.conf", tc.in), Options{})
		if err == nil || !strings.Contains(err.Error(), tc.want) || len(err.Error()) > 20_000 {
			t.Errorf("%q: %.500v\nwanted %q", tc.in, err, tc.want)
		}
	}
}

const pair = `
global_defs {
   router_id LVS_1
   notification_email {
     ops@example.com
   }
}
vrrp_script chk_uplink {
   script "/usr/local/bin/check-uplink eth1"
   interval 2
   weight -20
}
vrrp_instance VI_1 {
   interface eth0
   virtual_router_id 51
   priority 150
   nopreempt
   virtual_ipaddress {
      192.0.2.10/24 dev eth1
   }
   virtual_ipaddress_excluded {
      2001:db8::10
   }
   track_script {
      chk_uplink
   }
   frobnicate 7
}
virtual_server 192.0.2.10 80 {
   delay_loop 2
   lb_algo wrr
   lb_kind DR
   persistence_timeout 300
   persistence_granularity 255.255.255.0
   protocol TCP
   quorum 2
   hysteresis 1
   virtualhost www.example.com
   sorry_server 10.0.0.99 80
   real_server 10.0.0.11 80 {
      weight 3
      inhibit_on_failure
      HTTP_GET {
         url {
            path /health
            status_code 200-204 301
            regex "^ok"
            regex_options caseless
         }
         connect_timeout 1.5
         retry 2
         delay_before_retry 0.5
      }
   }
   real_server 10.0.0.12 8080 {
      inhibit_on_failure
      HTTP_GET {
         url {
            path /health
            status_code 200-204 301
            regex "^ok"
            regex_options caseless
         }
         connect_port 80
         connect_timeout 1.5
         retry 2
         delay_before_retry 0.5
      }
   }
}
`

const wanted = `vips:
  - {address: 192.0.2.10/24, interface: eth1}
  - {address: "2001:db8::10", interface: eth0}

services:
  - address: 192.0.2.10
    port: 80
    scheduler: wrr
    persistence: {timeout: 300s, netmask: 24}
    checks:
      - {type: http, path: rip, interval: 2s, fast_interval: 500ms, timeout: 1.5s, rise: 1, fall: 3, uri: "/health", host: www.example.com, status: [200-204, 301], body: "(?i)^ok"}
    health: {on_fail: weight_0, flap_hold: 0s, quorum: 2, hysteresis: 1, sorry_server: 10.0.0.99, panic_threshold: 100}
    real_servers:
      - {address: 10.0.0.11, weight: 3}
      - 10.0.0.12
`

func TestPair(t *testing.T) {
	path := files(t, "keepalived.conf", pair)
	r, err := Read(path, Options{ID: "lvs1"})
	if err != nil {
		t.Fatal(err)
	}
	text, refused := r.Document("keepalived.conf")
	if len(refused) > 0 {
		t.Error(refused)
	}
	got := regexp.MustCompile(`(?m)^ *#.*\n`).ReplaceAllString(string(text), "")
	if strings.TrimSpace(got) != strings.TrimSpace(wanted) {
		t.Errorf("got\n%s\nwanted\n%s", text, wanted)
	}
	director := strings.Join(r.Director, "\n")
	for _, want := range []string{
		"  priority: 150", "{name: chk-uplink, command: [/usr/local/bin/check-uplink, eth1], every: 2s, timeout: 2s, fall: 1, rise: 1,",
		"user: root, required: false, weight: 20}",
	} {
		if !strings.Contains(director, want) {
			t.Errorf("%q is not in\n%s", want, director)
		}
	}
	if strings.Contains(director, "preempt") {
		t.Errorf("nopreempt became\n%s", director)
	}
	var rest []string
	for _, n := range r.Report {
		if n.Outcome == importer.NotTranslated {
			rest = append(rest, n.What)
		}
	}
	if strings.Join(rest, "; ") != "frobnicate 7" {
		t.Errorf("not translated: %q", rest)
	}
}

// All real servers of a service share its checks, so programs receive the address of their server through environment variables.
func TestProgramWithServerAddress(t *testing.T) {
	r, err := Read(files(t, "keepalived.conf", `virtual_server 192.0.2.10 80 {
 lb_kind DR
 protocol TCP
 real_server 10.0.0.11 80 {
  MISC_CHECK {
   misc_path "/usr/local/bin/check -H 10.0.0.11 -p 80 'a b'"
  }
 }
 real_server 10.0.0.12 80 {
  MISC_CHECK {
   misc_path "/usr/local/bin/check -H 10.0.0.12 -p 80 'a b'"
  }
 }
}`), Options{})
	if err != nil {
		t.Fatal(err)
	}
	checks := r.Services[0].Checks
	want := "/bin/sh\n-c\nexec '/usr/local/bin/check' '-H' \"$DROVER_RIP\" '-p' \"$DROVER_PORT\" 'a b'"
	if len(checks) != 1 || checks[0].Script.Command != want {
		t.Errorf("got %+v\nwanted %s", checks, want)
	}
	if n := r.Report.Count(importer.Translated); n != len(r.Report) {
		t.Errorf("approximated, or not translated: %v", r.Report)
	}
}

// FuzzRead: for any input, the resulting specification is valid, and the report covers each statement.
func FuzzRead(f *testing.F) {
	f.Add(pair)
	f.Add("virtual_server_group G {\n 10.0.0.1-3 80\n fwmark 7\n}\nvirtual_server group G {\n lb_kind TUN type gue port 6080 csum\n " +
		"real_server 10.0.0.9 {\n PING_CHECK {\n }\n }\n}")
	f.Add("vrrp_instance A {\n priority 1\n virtual_ipaddress {\n 10.0.0.1\n }\n}\nvrrp_instance B {\n priority 2\n virtual_ipaddress {\n " +
		"10.0.0.2 label x\n }\n}")
	dir := f.TempDir()
	f.Fuzz(func(t *testing.T, text string) {
		if strings.Contains(text, "include") || strings.Contains(text, "~") {
			t.Skip("other files, and sizes, are for the tests above")
		}
		path := filepath.Join(dir, "f")
		filetest.Write(t, path, text)
		r, err := Read(path, Options{ID: "high"})
		if err != nil {
			return
		}
		doc, _ := r.Document("keepalived.conf")
		if _, err := spec.ParseSpec("f", doc); err != nil {
			t.Errorf("%v\n%s\nfrom\n%s", err, doc, text)
		}
		for _, n := range r.Report {
			if n.Outcome == 0 {
				t.Errorf("no code has handled %v", n)
			}
		}
	})
}
