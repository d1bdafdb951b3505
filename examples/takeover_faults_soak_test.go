//go:build lab && soak

package examples

import (
	"fmt"
	"testing"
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
