package initfiles

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/drover-lb/drover/internal/quoting"
)

// Values of [Cluster].Protocol.
const (
	TCP = "tcp"
	UDP = "udp"
)

// recipe describes the services for the usual ports of a protocol. docs/recipes.md explains each, and a test compares the two.
type recipe struct {
	section  string // of that page
	ports    []uint16
	services []recipeService
	note     string // what the operator must know
	onlyUDP  bool   // it only applies if UDP is requested, because its ports usually mean TCP
}

// recipeService is one service of a recipe, as YAML.
type recipeService struct {
	suffix string // of its name
	port   uint16 // 0: the requested one
	keys   []string
	check  string
	timing string
	steps  []string
}

const (
	udp       = "protocol: udp"
	onePacket = "one_packet: true"
	byLoad    = "scheduler: wlc"
	inTurn    = "scheduler: wrr"
	byClient  = "scheduler: mh"
	// keepSessions is for servers that fail a check with a wrong answer or a timeout when they are full.
	keepSessions = "health: {on_fail: remove_if_lost}"

	often  = "interval: 2s, timeout: 2s"
	seldom = "interval: 15s, timeout: 5s" // each probe is logged

	// versionQuery asks for version.bind, to which resolvers and authoritative servers respond without a zone or an uplink.
	versionQuery = `dr\0\0\0\x01\0\0\0\0\0\0\x07version\x04bind\0\0\x10\0\x03`
	// startup begins a login, which a server in recovery rejects with another error than one that is full or does not know the user.
	// PgBouncer has 08P01 for all of its errors.
	startup  = `{send: '\0\0\0\x14\0\x03\0\0user\0check\0\0', expect: '^(R|E.*C(08P01|28|3D|53))'}`
	sameData = "All servers need the same data, and the same accounts."
	byAgent  = "The check only pings the hosts; their agents report a program that stops."
)

// tlsPorts are the ports on which the protocol of a recipe begins with TLS.
var tlsPorts = []uint16{465, 636, 993}

var recipes = []recipe{
	{section: "dns", ports: []uint16{53}, services: []recipeService{
		{keys: []string{inTurn}, check: "tcp", timing: often,
			steps: []string{`{send: '\0\x1e` + versionQuery + `', expect: '^..dr[\x80-\x87]'}`}},
		{suffix: "-udp", keys: []string{udp, onePacket, inTurn}, check: "udp", timing: often,
			steps: []string{`{send: '` + versionQuery + `', expect: '^dr[\x80-\x87]'}`}},
	}},
	{section: "smtp", ports: []uint16{25, 587}, services: []recipeService{
		{keys: []string{byLoad, keepSessions}, check: "smtp", timing: "interval: 30s, timeout: 25s"},
	}},
	{section: "smtp", ports: []uint16{465}, services: []recipeService{
		{keys: []string{byLoad, keepSessions}, check: "tcp", timing: "interval: 30s, timeout: 25s",
			steps: []string{`{expect: '(?m)^220 '}`, `{send: 'QUIT\r\n', expect: '(?m)^221'}`}},
	}},
	{section: "imap", ports: []uint16{143, 993}, services: []recipeService{
		{keys: []string{byLoad, keepSessions}, check: "tcp", timing: seldom,
			steps: []string{`{expect: '^\* OK'}`, `{send: 'a LOGOUT\r\n', expect: 'a OK'}`}},
	}},
	{section: "ldap", ports: []uint16{389, 636}, services: []recipeService{
		{keys: []string{byLoad, keepSessions}, check: "tcp", timing: "interval: 40s, timeout: 5s", steps: []string{
			`{send: '\x30\x0c\x02\x01\x01\x60\x07\x02\x01\x03\x04\x00\x80\x00', expect: '\x61.{1,5}\x0a\x01[\x00\x08\x0d\x30]'}`,
			`{send: '\x30\x05\x02\x01\x02\x42\x00'}`}},
	}},
	{section: "ssh", ports: []uint16{22}, note: "All servers need the same host keys.", services: []recipeService{
		{keys: []string{byLoad}, check: "tcp", timing: "interval: 30s, fast_interval: 2s, timeout: 10s",
			steps: []string{`{expect: '(?m)^SSH-'}`}},
	}},
	{section: "mysql-and-mariadb", ports: []uint16{3306}, note: byAgent, services: []recipeService{
		{keys: []string{byLoad, keepSessions}, check: "icmp", timing: often},
	}},
	{section: "postgresql", ports: []uint16{5432}, services: []recipeService{
		{keys: []string{byLoad, keepSessions}, check: "tcp", timing: "interval: 10s, timeout: 5s", steps: []string{startup}},
	}},
	{section: "redis", ports: []uint16{redisPort}, note: "The check logs in as the user check.", services: []recipeService{
		{keys: []string{byLoad, keepSessions}, check: "tcp", timing: often,
			steps: []string{`{send: 'AUTH check none\r\nPING\r\nQUIT\r\n', expect: '\n(\+PONG|-NOAUTH)|^-ERR max number of clients'}`}},
	}},
	{section: "syslog", ports: []uint16{514}, note: byAgent, services: []recipeService{
		{keys: []string{byLoad}, check: "icmp", timing: often},
		{suffix: "-udp", keys: []string{udp, onePacket, inTurn}, check: "icmp", timing: often},
	}},
	{section: "syslog", ports: []uint16{601, 6514}, note: byAgent, services: []recipeService{
		{keys: []string{byLoad}, check: "icmp", timing: often},
	}},
	{section: "ntp", ports: []uint16{123}, services: []recipeService{
		{keys: []string{udp, onePacket, byClient}, check: "udp", timing: "interval: 16s, fast_interval: 4s, timeout: 2s",
			steps: []string{`{send: '\x23` + strings.Repeat(`\0`, 39) + `drover..', expect: '^[\x24\x64\xa4]'}`}},
	}},
	{section: "radius", ports: []uint16{1812}, note: byAgent, services: []recipeService{
		{keys: []string{udp, onePacket, byClient}, check: "icmp", timing: often},
		{suffix: "-accounting", port: 1813, keys: []string{udp, onePacket, byClient}, check: "icmp", timing: often},
	}},
	{section: "radius", ports: []uint16{1813}, note: byAgent, services: []recipeService{
		{keys: []string{udp, onePacket, byClient}, check: "icmp", timing: often},
	}},
	{section: "sip", ports: []uint16{5060}, note: byAgent, services: []recipeService{
		{keys: []string{byClient}, check: "icmp", timing: often},
		{suffix: "-udp", keys: []string{udp, byClient}, check: "icmp", timing: often},
	}},
	{section: "http3", ports: []uint16{443}, onlyUDP: true, services: []recipeService{
		{keys: []string{udp, byClient}, check: "udp", timing: often, steps: []string{unknownQUICVersion}},
	}},
	{section: "vpn", ports: []uint16{1194, 51820}, note: "The service is UDP. " + byAgent, services: []recipeService{
		{keys: []string{udp, byClient}, check: "icmp", timing: often},
	}},
	{section: "s3", ports: []uint16{8333, 7480}, note: sameData, services: []recipeService{
		{keys: []string{byLoad, keepSessions}, check: "http", timing: "status: [200, 403], interval: 10s, timeout: 5s"},
	}},
	{section: "nfs", ports: []uint16{2049}, note: sameData + " Clients must use NFS 4.", services: []recipeService{
		{keys: []string{byClient, keepSessions}, check: "tcp", timing: seldom, steps: []string{nullCall}},
	}},
	{section: "smb", ports: []uint16{445}, note: sameData, services: []recipeService{
		{keys: []string{byClient, keepSessions}, check: "tcp", timing: seldom, steps: []string{negotiateSMB2}},
	}},
}

// nullCall calls procedure 0 of NFS 4, which does nothing (RFC 5531).
var nullCall = `{send: '\x80\0\0\x28drov\0\0\0\0\0\0\0\x02\0\x01\x86\xa3\0\0\0\x04` + strings.Repeat(`\0`, 20) +
	`',` + "\n          " + `expect: '^....drov\x00{3}\x01\x00{4}'}`

// negotiateSMB2 offers SMB 2 and later in the short format of SMB 1, which servers accept even if that version is disabled.
var negotiateSMB2 = `{send: '\0\0\0\x39\xffSMBr` + strings.Repeat(`\0`, 28) + `\x16\0\x02SMB 2.002\0\x02SMB 2.???\0',` +
	"\n          " + `expect: '^....\xfeSMB'}`

// anyUDP is the recipe for other UDP ports.
var anyUDP = recipe{section: "other-udp-servers", note: byAgent, services: []recipeService{
	{keys: []string{udp, byLoad}, check: "icmp", timing: often},
}}

// unknownQUICVersion makes a server list its versions (RFC 9000, section 6). It ignores a packet of less than 1,200 bytes.
var unknownQUICVersion = `{send: '\xc0\x1a\x2a\x3a\x4a\x08drover..\0` + strings.Repeat("\n            "+strings.Repeat(".", 118), 10) +
	`',` + "\n          " + `expect: '^[\x80-\xff]\x00{4}'}`

// recipe returns the recipe for the service of a new site; nil if there is none.
func (c *Cluster) recipe() *recipe {
	if c.Floating || c.Import != nil {
		return nil
	}
	for _, r := range recipes {
		if !slices.Contains(r.ports, c.Port) || (r.onlyUDP && c.Protocol != UDP) {
			continue
		}
		r.services = slices.DeleteFunc(slices.Clone(r.services), func(s recipeService) bool {
			return c.Protocol != "" && slices.Contains(s.keys, udp) != (c.Protocol == UDP)
		})
		if len(r.services) > 0 && c.followsRedisRole() {
			r.services[0] = redisPrimary(len(c.Servers))
		}
		if len(r.services) > 0 {
			return &r
		}
	}
	if c.Protocol == UDP {
		return &anyUDP
	}
	return nil
}

// Advice returns what the operator must know about the servers of the service, in a few lines; "" if there is nothing.
func (c *Cluster) Advice() string {
	r := c.recipe()
	if r == nil {
		return c.writesAdvice()
	}
	return c.adviceFor(r)
}

func (c *Cluster) adviceFor(r *recipe) string {
	lines := []string{c.writesAdvice(), r.note, "See docs/recipes.md#" + r.section + " for the settings that the servers need."}
	return strings.Join(slices.DeleteFunc(lines, func(s string) bool { return s == "" }), "\n")
}

// format returns the service as an item of a list. members has the keys that select its real servers.
func (s *recipeService) format(name, vip string, port uint16, members []string) string {
	check := "type: " + s.check
	if slices.Contains(tlsPorts, port) {
		check = "type: tls, verify: false"
	}
	check = "checks: {" + check + ", " + s.timing + "}"
	if len(s.steps) > 0 {
		check = strings.NewReplacer(" {", "\n      ", ", ", "\n      ", "}", "\n      steps:").Replace(check)
		check = strings.Join(append([]string{check}, s.steps...), "\n        - ")
	}
	head := []string{"name: " + quoting.YAML(name+s.suffix), "address: " + vip, fmt.Sprint("port: ", cmp.Or(s.port, port))}
	return "  - " + strings.Join(slices.Concat(head, members, s.keys, []string{check}), "\n    ") + "\n"
}
