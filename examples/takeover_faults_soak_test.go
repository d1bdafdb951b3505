//go:build lab && soak

package examples

import (
	"fmt"
	"testing"

	"github.com/drover-lb/drover/internal/testutil/tooltest"
)

// oddServers replies in ways that keepalived and Drover's checks may evaluate differently. Its argument is the port.
const oddServers = `
case $1 in
25)
  printf '220 old\r\n'
  while read -r command rest; do
    case $command in HELO*) printf '250 ok\r\n' ;; QUIT*) printf '221 bye\r\n'; exit ;; *) printf '502 no\r\n' ;; esac
  done
  exit ;;
esac
while read -r line && [ ${#line} -gt 1 ]; do :; done
printf 'HTTP/1.0 200 OK\r\n'
case $1 in
85) printf 'no colon\r\n\r\nwell' ;;
86) printf 'Content-Length: 100\r\n\r\nwell' ;;
87) printf '\r\n'; for i in 1 2 3 4 5 6; do sleep 1; printf .; done; printf well ;;
88) printf '\r\n%70000s' well ;;
89) printf 'Content-Type: text/plain\r\n\r\n'; cat >/dev/null ;;
90) printf '\r\nOK\n' ;;
esac
`

// withOddServers adds the servers of oddServers to both real servers of the lab, and one with a negative serial number on port 443.
func withOddServers(ports ...int) []labEdit {
	processes := `      - {name: tls, command: [sh, tls.sh], ready: {output: ACCEPT}}` + "\n"
	for _, port := range ports {
		processes += fmt.Sprintf(`      - {name: odd%d, command: [socat, -d, -d, "TCP-LISTEN:%[1]d,fork,reuseaddr", "EXEC:sh odd.sh `+
			`%[1]d"], `+
			"ready: {output: listening}}\n", port)
	}
	return []labEdit{
		{"lab.yaml", `      - \{name: http, probe: http.*\n`, "$0" + processes},
		{"lab.yaml", `timeout: 200s`, "timeout: 400s"},
	}
}

// takeoverFiles are added to the lab.
var takeoverFiles = map[string]string{
	"odd.sh": oddServers,
	// ldirectord would prefer the file of its package to one named ldirectord.cf.
	"takeover.cf": "checkinterval=3\nchecktimeout=10\nvirtual=10.0.0.100:80\n\treal=10.0.0.11:80 gate\n\treal=10.0.0.12:80 gate\n" +
		"\tscheduler=rr\n\tservice=http\n\tcheckport=90\n\trequest=\"/\"\n\treceive=\"^OK$\"\n",
	"tls.sh": "openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -keyout key -out cert -subj /CN=a -set_serial -5\n" +
		"exec openssl s_server -www -accept 443 -key key -cert cert\n",
	"scripts.sh": "echo 'exit 0' >/run/passes; echo 'exit 1' >/run/fails; cp /run/passes /run/plain; chmod 755 /run/passes /run/fails\n" +
		`exec "$@"` + "\n",
}

var withScripts = labEdit{"lab.yaml", `command: \[keepalived,`, "command: [sh, scripts.sh, keepalived,"}

// TestTakeoverOfLenientChecks takes over scripts without #!, and servers with an old protocol or an odd certificate. No request may fail.
//
//test:soak-scenarios
func TestTakeoverOfLenientChecks(t *testing.T) {
	runTakeover(t, withOddServers(25), []labEdit{withScripts,
		{"keepalived.conf", `TCP_CHECK \{ connect_timeout 3 \}`, "MISC_CHECK { misc_path /run/passes } SMTP_CHECK { connect_port 25 } " +
			"SSL_GET { url { path / } connect_port 443 }"},
		{"keepalived.conf", `delay_loop 2`, "delay_loop 10"},
		{"keepalived.conf", `"/usr/bin/test ! -e /run/disabled"`, "/run/passes"},
	})
}

// TestPlanStopsAFaultyTakeover gives a running keepalived one service for each fault. drover plan must name each, and change nothing.
//
//test:soak-scenarios
func TestPlanStopsAFaultyTakeover(t *testing.T) {
	const match = "HTTP_GET {\nretry 0\nurl {\npath /\nregex well\n}\n}"
	services := ""
	for i, check := range []string{
		"MISC_CHECK { misc_path /run/missing }", "MISC_CHECK { misc_path /run/plain }",
		"MISC_CHECK {\nmisc_path /bin/true\nuser nosuchuser\n}",
		"MISC_CHECK { misc_path /run/fails }", "HTTP_GET {\nretry 0\nurl { path / }\n}", match, match, match,
		"HTTP_GET {\nretry 0\nurl { path / }\n}",
	} {
		services += fmt.Sprintf("virtual_server 10.0.0.100 %d {\ndelay_loop 10\nlb_algo rr\nlb_kind DR\nprotocol TCP\n"+
			"real_server 10.0.0.11 %[1]d {\n%s\n}\n}\n", 81+i, check)
	}
	const scenario = `  - run: {host: web1, command: [ip, address, add, 10.0.0.100/32, dev, lo]}
  - within: 90s
    until:
      - address: {host: d1, address: 10.0.0.100}
      - run: {host: d1, command: [sh, -c, "ipvsadm -Sn | grep -c 10.0.0.100:89"], output: "^1"} # the service without its server
  - run: {host: d1, command: [sh, init.sh, 10.0.0.5], output: "drover plan --takeover"}
  - run: {host: d1, command: [sh, -c, "ipvsadm -Sn >before"]}
  - within: 90s
    run:
      host: d1
      command: [drover, plan, --takeover, -f, etc/site.yaml, --accept, route/192.0.2.0/24]
      exit: 1
      output: "(?s)/run/missing as root.*(server/tcp-8[1-8]/10.0.0.11: it gets clients now, but fails its new check[^\n]*\n){8}\
        server/tcp-89/10.0.0.11: it gets no clients now.*address/10.0.0.77: .*accepted: route/192.0.2.0/24: .*\
        tracker/enabled: it fails.*hook/vi-1-notify: it cannot start.*unchanged: 1 virtual IP, 4 real servers.*would make 12 changes"
  - run: {host: d1, command: [sh, -c, "ipvsadm -Sn | cmp - before && test ! -e /run/drover && test ! -e /run/was-master"]}
`
	runTakeover(t, withOddServers(85, 86, 87, 88, 89), []labEdit{withScripts,
		{"keepalived.conf", `\z`, services + "static_ipaddress {\n10.0.0.77/24 dev eth0\n}\n"},
		{"keepalived.conf", `"/usr/bin/test ! -e /run/disabled"`, "/run/missing"},
		{"keepalived.conf", `   notify_master .*`, "notify /run/missing\nvirtual_routes {\n192.0.2.0/24 via 10.0.0.2\n}"},
		{"init.sh", `\z`,
			`sed -i 's|role_hooks:.*|&\n    - {name: marker, user: root, active: [/usr/bin/touch, /run/was-master]}|' etc/director.yaml`},
		{"lab.yaml", `(?s)  # The initial setup.*`, scenario},
	})
}

// withScriptSecurity lets keepalived disable root's scripts that others can change, or all scripts if script_user is missing.
var withScriptSecurity = labEdit{"keepalived.conf", `router_id LVS`, "$0\nenable_script_security"}

// TestTakeoverOfDisabledScriptsAndSlowRetries takes over a failing script that keepalived does not run, and a check whose retries take
// longer than its interval. That check then fails for a time that keepalived tolerates. No request may fail.
//
//test:soak-scenarios
func TestTakeoverOfDisabledScriptsAndSlowRetries(t *testing.T) {
	const slow = "MISC_CHECK {\nmisc_path \"/usr/bin/test ! -e /run/hiccup\"\nmisc_timeout 20\nretry 1\ndelay_before_retry 120\n}\n"
	runTakeover(t, []labEdit{withScripts, withScriptSecurity,
		{"scripts.sh", `exec `, "printf '#!/bin/sh\\nexit 1\\n' >/run/unsafe; chmod 777 /run/unsafe\n$0"},
		{"keepalived.conf", `TCP_CHECK \{ connect_timeout 3 \}`, "MISC_CHECK { misc_path /run/unsafe }"},
		{"keepalived.conf", `"/usr/bin/test ! -e /run/disabled"`, "/run/unsafe"},
		{"keepalived.conf", `(?s)\$PORT=80\n   \$SERVERS`, "delay_loop 2\nlb_algo rr\nlb_kind DR\nprotocol TCP\n" +
			"real_server 10.0.0.11 80 {\n" + slow + "}\nreal_server 10.0.0.12 80 {\n" + slow + "}"},
		{"lab.yaml", `  - start: web2/drover\n`, "$0" + `  - within: 60s
    run: {host: d1, command: [sh, -c, "touch /run/hiccup; sleep 12; ipvsadm -Sn | grep -c ':80 -g -w 1'; rm /run/hiccup"], output: "^2"}
`},
	})
}

// TestPlanStopsScriptsThatOnlySuitKeepalived covers enable_script_security without the user keepalived_script, and a tracker that would
// stop keepalived.
//
//test:soak-scenarios
func TestPlanStopsScriptsThatOnlySuitKeepalived(t *testing.T) {
	const scenario = `  - within: 90s
    until:
      - address: {host: d1, address: 10.0.0.100}
      - run: {host: d1, command: [sh, -c, "ipvsadm -Sn | grep -c -- ^-a"], output: "^4"}
  - run: {host: d1, command: [sh, init.sh, 10.0.0.5], output: "keepalived_script"}
  - within: 90s
    run:
      host: d1
      command: [drover, plan, --takeover, -f, etc/site.yaml]
      exit: 1
      output: "(?s)(server/tcp-[^\n]*fails its new check[^\n]*keepalived_script[^\n]*\n){4}hook/vi-1: it cannot start.*\
        tracker/enabled: it controls keepalived.*would make 6 changes"
  - run: {host: d1, command: [test, "!", -e, /run/stopped]}
`
	runTakeover(t, []labEdit{withScripts, withScriptSecurity,
		{"scripts.sh", `exec `, "echo 'touch /run/stopped; exit; systemctl stop keepalived' >/run/stops; chmod 755 /run/stops\n$0"},
		{"keepalived.conf", `script_user root`, ""},
		{"keepalived.conf", `TCP_CHECK \{ connect_timeout 3 \}`, "MISC_CHECK { misc_path /bin/true }"},
		{"keepalived.conf", `"/usr/bin/test ! -e /run/disabled"`, "/run/stops"},
		{"init.sh", `\z`, `sed -i '/name: enabled/s/keepalived_script/root/' etc/director.yaml`},
		{"lab.yaml", `(?s)  # The initial setup.*`, scenario},
	})
}

// TestTakeoverFromLdirectord follows the steps of drover init for a table without VRRP. Its servers reply with OK and a newline, which
// matches ^OK$ in Perl. No request may fail.
//
//test:soak-scenarios
func TestTakeoverFromLdirectord(t *testing.T) {
	tooltest.Path(t, "ldirectord")
	const scenario = `  - run: {host: web1, command: &loopback [ip, address, add, 10.0.0.100/32, dev, lo]}
  - run: {host: web2, command: *loopback}
  - run: {host: d1, command: [ip, address, add, 10.0.0.100/32, dev, eth0]}
  - within: 90s
    until:
      - table: &table
          host: d1
          equals: |
            -A -t 10.0.0.100:80 -s rr
            -a -t 10.0.0.100:80 -r 10.0.0.11:80 -g -w 1
            -a -t 10.0.0.100:80 -r 10.0.0.12:80 -g -w 1
  - start: client/web
  - run: {host: d1, command: [sh, init.sh, 10.0.0.5], output: "drover plan --takeover"}
  - run: {host: d2, command: [sh, init.sh, 10.0.0.6]}
  - run: {host: web1, command: [sh, init.sh, 10.0.0.11]}
  - start: [web1/drover, d1/drover, d2/drover]
  - within: 60s
    run: {host: d1, command: [drover, plan, --takeover, -f, etc/site.yaml], exit: 1, output: "address/10.0.0.100: .*\n.*2 real servers"}
  - within: 60s
    run: {host: d1, command: [drover, plan, --takeover, -f, etc/site.yaml, --accept, address/10.0.0.100]}
  - kill: d1/ldirectord
  - within: 60s
    until:
      - run: {host: d1, command: [drover, apply, -f, etc/site.yaml]}
  - within: 60s
    until:
      - run: {host: d1, command: [drover, checks], output: "(?s)10.0.0.11[^\n]* up .*10.0.0.12[^\n]* up "}
  - name: applied
    until:
      - connections: {probe: client/web, since: applied, min_ok: 40}
  - expect:
      - connections: {probe: client/web, max_failed: 0}
      - table: *table
  - kill: web2/odd90
  - within: 60s
    until: # the checks still decide, although no director holds a VIP
      - run: {host: d1, command: [sh, -c, "! ipvsadm -Sn | grep '12:80 -g -w 1'"]}
`
	runTakeover(t, withOddServers(90), []labEdit{
		{"lab.yaml", `name: keepalived, command: \[keepalived, -n, -D, -i, d1.*`,
			"name: ldirectord, command: [ldirectord, -d, takeover.cf, start]}"},
		{"init.sh", `keepalived -i d1 keepalived.conf`, "ldirectord takeover.cf"},
		{"lab.yaml", `(?s)  # The initial setup.*`, scenario},
	})
}
