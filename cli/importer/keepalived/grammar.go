package keepalived

import (
	"maps"
	"math"
	"strings"

	"github.com/drover-lb/drover/api/spec"
)

// keyword describes how keepalived reads a directive. The zero value is a line with any arguments.
type keyword struct {
	block   level     // the keywords of its block; nil without one
	list    bool      // its block has values instead
	value   validator // may be nil
	once    bool      // the first line of a block counts, instead of the last
	unique  bool      // a later block with the same name is skipped
	serves  bool      // it and its block concern VIPs or servers
	process process   // the one that reads it, for the top level
	since   Version   // the first release with it; only set if ignoring it changes the result
}

// level has the keywords of a block.
type level map[string]keyword

// all returns a level with keywords, separated by blanks, that are read in the same way.
func all(k keyword, names string) level {
	l := level{}
	for name := range strings.FieldsSeq(names) {
		l[name] = k
	}
	return l
}

// levelOf returns the keywords of a table of outcomes, together with others. Later ones replace earlier ones.
func levelOf(outcomes map[string]handling, others ...level) level {
	l := level{}
	for name := range outcomes {
		l[name] = keyword{}
	}
	for _, other := range others {
		maps.Copy(l, other)
	}
	return l
}

var (
	plain    = keyword{}
	valued   = keyword{value: required}
	switched = keyword{value: boolean}
	listed   = keyword{list: true, value: noArguments}
)

var topLevel = levelOf(top, level{
	"global_defs":          {block: globalLevel},
	"SSL":                  {process: checkerProcess, block: all(valued, "password ca certificate key")},
	"virtual_server":       {process: checkerProcess, serves: true, value: virtualAddress, block: virtualLevel},
	"virtual_server_group": {process: checkerProcess, serves: true, value: required, list: true},
	"vrrp_instance":        {process: vrrpProcess, unique: true, value: oneName, block: instanceLevel},
	"vrrp_sync_group":      {process: vrrpProcess, unique: true, value: oneName, block: syncGroupLevel},
	"vrrp_script":          {process: vrrpProcess, value: required, block: scriptLevel},
	"track_group":          {process: vrrpProcess, unique: true, value: oneName, block: level{"group": listed}},
	"garp_group": {process: vrrpProcess, block: levelOf(nil, all(plain, "garp_interval gna_interval interface"), all(listed,
		"interfaces"))},
	"vrrp_track_process": {process: vrrpProcess,
		block: all(plain, "process param_match weight quorum quorum_max delay terminate_delay fork_delay full_command")},
	"bfd_instance": {block: all(plain,
		"source_ip neighbor_ip neighbour_ip min_rx min_tx idle_tx multiplier passive multihop ttl hoplimit max_hops weight vrrp checker")},
},
	all(keyword{process: vrrpProcess, list: true},
		"static_ipaddress static_routes static_rules linkbeat_interfaces interface_up_down_delays"),
	all(keyword{block: all(plain, "file weight init_file")}, "track_file vrrp_track_file"),
)

var globalLevel = levelOf(globals,
	all(listed, "notification_email"),
	all(valued, "script_user default_interface smtp_server notification_email_from smtp_helo_name lvs_sync_daemon"),
	all(switched, "smtp_alert smtp_alert_vrrp smtp_alert_checker"),
)

// tracking has the keywords that instances and sync groups share.
var tracking = levelOf(nil,
	all(listed, "track_interface track_script track_file track_process track_bfd"),
	all(keyword{once: true, value: hasCommand}, "notify notify_master notify_backup notify_fault notify_stop"),
	all(switched, "smtp_alert"),
)

var syncGroupLevel = levelOf(syncGroup, tracking, level{"group": {list: true, once: true, value: noArguments}})

var instanceLevel = levelOf(vrrpKeywords, tracking, level{
	"interface":         {serves: true, value: required},
	"state":             {value: orDefault(oneOf("MASTER", "BACKUP"), "BACKUP")},
	"priority":          {value: orDefault(integer(1, 255), "100")},
	"virtual_router_id": {value: integer(1, 255)},
	"version":           {value: lenient(2, 3)},
	"strict_mode":       switched,
	"authentication":    {block: all(valued, "auth_type auth_pass")},
	"auth_hmac":         {since: 20400, block: all(plain, "key active_key time_window anti_replay mode")},
},
	all(keyword{list: true, serves: true, value: noArguments}, "virtual_ipaddress virtual_ipaddress_excluded"),
	all(listed, "unicast_peer virtual_routes virtual_rules"),
	all(valued, "advert_int preempt_delay mcast_src_ip unicast_src_ip lvs_sync_daemon_interface"),
	all(plain, "accept no_accept preempt nopreempt use_vmac use_vmac_addr use_ipvlan"),
)

var scriptLevel = levelOf(nil,
	level{"weight": {value: lenient(-253, 253)}, "user": valued, "script": {value: hasCommand}, "init_fail": plain},
	all(keyword{value: orDefault(lenient(1, math.MaxInt32), "1")}, "interval timeout rise fall"),
)

// timers has the keywords that virtual servers, real servers and checks share.
var timers = level{
	"delay_loop":         {value: timer(false)},
	"connect_timeout":    {value: timer(false)},
	"delay_before_retry": {value: timer(true)},
	"warmup":             {value: timer(true)},
}

var virtualLevel = levelOf(virtualKeywords, timers, level{
	"real_server":         {value: endpoint, block: serverLevel},
	"sorry_server":        {value: endpoint},
	"ip_family":           {value: oneOf("inet", "inet6")},
	"protocol":            {value: protocolName},
	"retry":               {value: integer(1, maxUnsigned)},
	"weight":              {value: lenient(1, math.MaxInt32)},
	"quorum":              {value: orDefault(lenient(1, maxUnsigned), "1")},
	"hysteresis":          {value: lenient(0, maxUnsigned)},
	"persistence_timeout": {value: optional(integer(0, 31*24*3600))},
	"smtp_alert":          switched,
	"snmp_name":           {value: oneName},
},
	all(keyword{value: oneOf(spec.Schedulers...)}, "lb_algo lvs_sched"),
	all(keyword{value: oneOf("NAT", "DR", "TUN")}, "lb_kind lvs_method sorry_server_lvs_method"),
	all(valued, "persistence_engine persistence_granularity virtualhost"),
	all(plain, "ops flag-1 flag-2 flag-3 sh-port sh-fallback mh-port mh-fallback inhibit_on_failure sorry_server_inhibit"),
)

var serverLevel = levelOf(serverKeywords, timers, level{
	"weight":      {value: lenient(0, math.MaxInt32)},
	"lvs_method":  {value: oneOf("NAT", "DR", "TUN")},
	"retry":       {value: integer(1, maxUnsigned)},
	"virtualhost": valued,
	"snmp_name":   {value: oneName},
	"TCP_CHECK":   {block: connectingLevel},
	"PING_CHECK":  {block: connectingLevel, since: 20100},
	"UDP_CHECK":   {block: levelOf(nil, connectingLevel, udpLevel), since: 20100},
	"DNS_CHECK":   {block: levelOf(nil, connectingLevel, all(valued, "type name"))},
	"SMTP_CHECK":  {block: levelOf(nil, connectingLevel, level{"helo_name": valued, "host": {block: connectingLevel}})},
	"MISC_CHECK":  {block: miscLevel},
	"FILE_CHECK":  {block: all(plain, "track_file weight"), since: 20100},
	"BFD_CHECK":   {block: all(plain, "name alpha")},
},
	all(keyword{block: httpLevel}, "HTTP_GET SSL_GET"),
	all(keyword{value: lenient(0, maxUnsigned)}, "uthreshold lthreshold"),
	all(switched, "inhibit_on_failure alpha smtp_alert"),
)

// checkLevel has the keywords of all checks, and connectingLevel adds the keywords for connections.
var (
	checkLevel = level{
		"delay_loop": timers["delay_loop"], "delay_before_retry": timers["delay_before_retry"], "warmup": timers["warmup"],
		"retry": {value: lenient(0, maxUnsigned)}, "alpha": switched, "log_all_failures": switched, "nb_get_retry": plain,
	}
	connectingLevel = levelOf(nil, checkLevel, timers, all(valued, "connect_ip bindto bind_port bind_if"),
		level{"connect_port": {value: lenient(1, math.MaxUint16)}, "fwmark": {value: lenient(0, maxUnsigned)}})
)

var udpLevel = levelOf(nil, all(plain, "payload require_reply"),
	all(keyword{value: integer(0, math.MaxUint16)}, "min_reply_length max_reply_length"))

var miscLevel = levelOf(nil, checkLevel,
	level{"misc_path": {value: hasCommand}, "misc_dynamic": plain, "misc_timeout": {value: lenient(0, maxUnsigned)}, "user": valued})

var httpLevel = levelOf(nil, connectingLevel, all(plain, "http_protocol fast_recovery tls_compliant"), level{
	"nb_get_retry": checkLevel["retry"],
	"virtualhost":  valued,
	"enable_sni":   switched,
	"sni_name":     {value: required, since: 20404},
	"url": {block: levelOf(nil, all(valued, "path digest virtualhost regex"),
		all(plain, "status_code regex_no_match regex_options regex_min_offset regex_max_offset regex_stack tls_compliant"))},
})
