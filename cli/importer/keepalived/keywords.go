package keepalived

import "github.com/drover-lb/drover/cli/importer"

// handling is the outcome of all directives with a keyword. One that yields no output and changes behaviour is missing, not similar,
// because drover init only lists the former.
type handling struct {
	outcome importer.Outcome
	why     string
}

func exact(why string) handling   { return handling{importer.Translated, why} }
func similar(why string) handling { return handling{importer.Approximated, why} }
func missing(why string) handling { return handling{importer.NotTranslated, why} }

// Reasons that several keywords share.
const (
	byItself      = "nothing to set: Drover does this automatically"
	ownProtocol   = "directors speak their own protocol"
	sendsMail     = "notify: in the director's file sends mail (docs/monitoring.md#notifications)"
	roleEvents    = "notify: in the director's file runs programs for events of kind role"
	healthEvents  = "notify: in the director's file runs programs for events of kind health"
	writeTracker  = "write a program for trackers: in the director's file"
	otherMetrics  = "Prometheus metrics and drover status -o json report the state"
	unitSettings  = "nothing to set; the unit drover-director.service has such settings"
	lowerAdverts  = "nothing to set: directors hold a lease, and do not compare advertisements"
	hostNetwork   = "the host's own network configuration has such settings"
	inNamespace   = "start the director in that namespace: NetworkNamespacePath= in its unit"
	noMAC         = "VIPs are on the interface itself, with its own MAC address"
	upUntilFailed = "a new server is in service until its first checks have failed"
)

// forAll returns a table for keywords with the same outcome.
func forAll(f handling, keys ...string) map[string]handling {
	m := make(map[string]handling, len(keys))
	for _, k := range keys {
		m[k] = f
	}
	return m
}

func merged(tables ...map[string]handling) map[string]handling {
	all := make(map[string]handling)
	for _, t := range tables {
		for k, f := range t {
			all[k] = f
		}
	}
	return all
}

// top contains blocks that are not part of a specification, or only if others refer to them.
var top = merged(map[string]handling{
	"virtual_server_group":     missing("no virtual_server uses it"),
	"vrrp_script":              missing("keepalived does not run it, as no vrrp_instance tracks it"),
	"SSL":                      missing("no SSL_GET uses it"),
	"bfd_instance":             missing("directors detect each other's failures by heartbeats"),
	"interface_up_down_delays": missing("a director is ineligible as soon as the interface of a VIP loses its carrier"),
	"instance":                 missing("one director manages all VIPs of a host"),
	"use_pid_dir":              exact("nothing to set: systemd manages the processes"),
	"child_wait_time":          exact("nothing to set: systemd manages the processes"),
	"linkbeat_use_polling":     exact(byItself),
	"linkbeat_interfaces":      exact(byItself),
	"garp_group":               exact(byItself),
	"namespace_with_ipsets":    exact(byItself),
},
	forAll(missing(inNamespace), "net_namespace", "net_namespace_ipvs"),
	forAll(missing(hostNetwork), "static_ipaddress", "static_routes", "static_rules", "track_group"),
	forAll(missing(writeTracker), "vrrp_track_process", "track_file", "vrrp_track_file"),
)

// globals contains the directives of global_defs.
var globals = merged(map[string]handling{
	"no_email_faults":              exact(sendsMail),
	"no_checker_emails":            exact("mail reports real servers, not their individual checks"),
	"router_id":                    exact("the name of a director is its host name, or cluster: name"),
	"lvs_sync_daemon":              exact("cluster: sync"),
	"lvs_timeouts":                 exact("timeouts in the specification"),
	"lvs_flush":                    missing("director: {ownership: all} deletes services of other programs"),
	"nftables_ipvs":                missing("each address and port is a service of its own"),
	"process_names":                exact("the processes are called drover-director"),
	"use_symlink_paths":            exact("symbolic links in paths are not resolved"),
	"script_user":                  exact("each check and tracker has the user"),
	"default_interface":            exact("each VIP has the interface"),
	"enable_script_security":       similar("programs run as the user that each check and tracker names"),
	"dynamic_interfaces":           exact("a VIP is added as soon as its interface exists"),
	"rs_init_notifies":             missing(healthEvents),
	"disable_local_igmp":           missing("the kernel's connection synchronisation joins its multicast group"),
	"vrrp_notify_priority_changes": missing(roleEvents),
	"checker_log_all_failures":     exact("drover checks shows the reason of the last failure"),
	"log_unknown_vrids":            exact(ownProtocol),
	"random_seed":                  exact(byItself),
},
	forAll(exact(sendsMail), "notification_email", "notification_email_from", "smtp_server", "smtp_helo_name", "smtp_connect_timeout",
		"smtp_alert", "smtp_alert_checker", "smtp_alert_vrrp"),
	forAll(exact("director: {on_stop: release}, the default, removes the services"), "lvs_flush_onstop", "lvs_flush_on_stop"),
	forAll(exact(ownProtocol), "vrrp_version", "vrrp_strict", "vrrp_check_unicast_src", "vrrp_skip_check_adv_addr", "vrrp_mcast_group4",
		"vrrp_mcast_group6", "v3_checksum_as_v2", "vrrp_rx_bufs_policy", "vrrp_rx_bufs_multiplier"),
	forAll(exact(lowerAdverts), "vrrp_lower_prio_no_advert", "vrrp_higher_prio_send_advert", "vrrp_owner_ignore_adverts",
		"vrrp_down_timer_adverts",
		"vrrp_garp_lower_prio_delay", "vrrp_garp_lower_prio_repeat"),
	forAll(exact(byItself), "vrrp_garp_master_delay", "vrrp_garp_master_repeat", "vrrp_garp_master_refresh", "vrrp_garp_master_refresh_repeat",
		"vrrp_garp_interval", "vrrp_gna_interval", "vrrp_min_garp", "vrrp_garp_extra_if", "vrrp_vmac_garp_intvl", "vrrp_iptables", "vrrp_ipsets",
		"nftables", "nftables_priority", "nftables_ifindex", "nftables_ipvs_priority", "nftables_ipvs_start_fwmark", "nftables_counters",
		"vrrp_netlink_cmd_rcv_bufs", "vrrp_netlink_cmd_rcv_bufs_force", "vrrp_netlink_monitor_rcv_bufs", "vrrp_netlink_monitor_rcv_bufs_force",
		"process_monitor_rcv_bufs", "process_monitor_rcv_bufs_force", "lvs_netlink_cmd_rcv_bufs", "lvs_netlink_cmd_rcv_bufs_force",
		"lvs_netlink_monitor_rcv_bufs", "lvs_netlink_monitor_rcv_bufs_force", "reload_check_config", "reload_repeat", "reload_file",
		"include_check",
		"config_save_dir", "tmp_config_directory", "data_use_instance", "iproute_usr_dir", "iproute_etc_dir"),
	forAll(exact(unitSettings), "max_auto_priority", "min_auto_priority_delay", "vrrp_priority", "vrrp_no_swap", "vrrp_rt_priority",
		"vrrp_cpu_affinity",
		"vrrp_rlimit_rttime", "vrrp_rlimit_rtime", "checker_priority", "checker_no_swap", "checker_rt_priority", "checker_cpu_affinity",
		"checker_rlimit_rttime", "checker_rlimit_rtime", "bfd_priority", "bfd_no_swap", "bfd_rt_priority", "bfd_cpu_affinity",
		"bfd_rlimit_rttime",
		"bfd_rlimit_rtime", "umask"),
	forAll(exact("the processes are called drover-director"), "process_name", "vrrp_process_name", "checker_process_name",
		"lvs_process_name", "bfd_process_name"),
	forAll(missing("ExecStartPre= and ExecStopPost= in the unit run programs"), "startup_script", "startup_script_timeout",
		"shutdown_script", "shutdown_script_timeout"),
	forAll(missing(otherMetrics), "enable_dbus", "dbus_service_name", "dbus_no_interface_name", "enable_snmp_vrrp", "enable_snmp_keepalived",
		"enable_snmp_checker", "enable_snmp_rfc", "enable_snmp_rfcv2", "enable_snmp_rfcv3", "snmp_socket", "snmp_vs_stats_update_interval",
		"snmp_rs_stats_update_interval", "json_version", "state_dump_file", "stats_dump_file", "json_dump_file"),
	forAll(missing("notify: in the director's file runs programs and calls webhooks for events"), "enable_traps", "notify_fifo",
		"notify_fifo_script",
		"vrrp_notify_fifo", "vrrp_notify_fifo_script", "lvs_notify_fifo", "lvs_notify_fifo_script", "fifo_write_vrrp_states_on_reload"),
	forAll(missing("a file is read when it changes, and on systemctl reload"), "reload_time_file"),
	forAll(missing("a director takes part in the election as soon as it runs"), "vrrp_startup_delay", "vrrp_delay_after_boot"),
	forAll(exact(noMAC), "vmac_prefix", "vmac_addr_prefix"),
)

var notifyScripts = merged(
	forAll(missing("the sync group has no instance"), "notify_master", "notify_backup", "notify_fault", "notify_stop", "notify"),
	forAll(missing("role hooks run only when the role changes"), "notify_deleted", "notify_master_rx_lower_pri", "notify_priority_changes"),
)

var syncGroup = merged(map[string]handling{
	"group":                      exact("its instances are one group of VIPs"),
	"smtp_alert":                 exact(sendsMail),
	"global_tracking":            exact(byItself),
	"sync_group_tracking_weight": exact(byItself),
},
	forAll(missing(writeTracker), "track_file", "track_process", "track_bfd"),
	notifyScripts,
)

var vrrpKeywords = merged(map[string]handling{
	"state":                     exact("directors elect the active one"),
	"advert_int":                exact("cluster: lease"),
	"virtual_router_id":         exact("cluster: label and key distinguish clusters"),
	"authentication":            similar("cluster: key_file encrypts the messages of directors"),
	"auth_hmac":                 similar("cluster: key_file encrypts the messages of directors"),
	"unicast_peer":              exact("cluster: voters lists the peers"),
	"lvs_sync_daemon_interface": exact("cluster: sync"),
	"dont_track_primary":        missing("a director whose VIP is on an interface without carrier is never active"),
	"virtual_routes":            missing("routes that move with the VIPs are not supported; a role hook can add them"),
	"virtual_rules":             missing("rules that move with the VIPs are not supported; a role hook can add them"),
	"vrf":                       missing(inNamespace),
	"smtp_alert":                exact(sendsMail),
	"no_virtual_ipaddress":      exact(""),
},
	forAll(exact("cluster: address"), "mcast_src_ip", "unicast_src_ip"),
	forAll(missing(writeTracker), "track_process", "track_file", "track_bfd"),
	forAll(exact(noMAC), "vmac_xmit_base"),
	forAll(exact(ownProtocol), "version", "strict_mode", "mcast_dst_ip", "unicast_ttl", "old_unicast_checksum", "v3_checksum_as_v2",
		"check_unicast_src", "unicast_fault_no_peer", "skip_check_adv_addr", "native_ipv6", "kernel_rx_buf_size", "track_src_ip"),
	forAll(exact(lowerAdverts), "garp_lower_prio_delay", "garp_lower_prio_repeat", "lower_prio_no_advert", "higher_prio_send_advert",
		"owner_ignore_adverts", "down_timer_adverts", "timer_expired_backup", "thread_timer_expired"),
	forAll(exact(byItself), "garp_master_delay", "garp_master_repeat", "garp_master_refresh", "garp_master_refresh_repeat", "garp_extra_if",
		"vmac_garp_intvl", "promote_secondaries", "linkbeat_use_polling", "debug"),
	notifyScripts,
)

var defaultsOfChecks = forAll(exact("no check uses it"), "delay_loop", "connect_timeout", "delay_before_retry", "retry")

var virtualKeywords = merged(map[string]handling{
	"ha_suspend":  similar("standby directors check the servers, too"),
	"alpha":       missing(upUntilFailed),
	"omega":       missing(healthEvents),
	"smtp_alert":  exact(sendsMail),
	"warmup":      exact("the first checks are spread in time"),
	"nat_mask":    similar("keepalived has no such keyword any longer, and ignores it"),
	"hashed":      exact("the kernel's table is always hashed"),
	"snmp_name":   exact("the name of the service"),
	"virtualhost": exact("it is for checks of type http and https"),
},
	forAll(missing(healthEvents), "quorum_up", "quorum_down"),
	defaultsOfChecks,
)

var serverKeywords = merged(forAll(missing(healthEvents), "notify_up"), defaultsOfChecks, map[string]handling{
	"notify_down": missing(healthEvents + "; if the script stops keepalived to move the address, use a tracker instead"),
	"alpha":       virtualKeywords["alpha"],
	"smtp_alert":  virtualKeywords["smtp_alert"],
	"warmup":      virtualKeywords["warmup"],
	"snmp_name":   exact("the name of the real server"),
	"virtualhost": virtualKeywords["virtualhost"],
})

var checkKeywords = map[string]handling{
	"alpha":            virtualKeywords["alpha"],
	"warmup":           virtualKeywords["warmup"],
	"log_all_failures": exact("drover checks shows the reason of the last failure"),
	"nb_get_retry":     similar("keepalived only has it in HTTP_GET and SSL_GET, and ignores it here: retry sets the number"),
	"bind_port":        missing("the kernel chooses the source port"),
	"bind_if":          missing("the kernel chooses the interface"),
	"http_protocol":    exact("requests are HTTP/1.1 with Connection: close"),
	"fast_recovery":    exact("a server is up after its first successful check"),
	"tls_compliant":    exact("a connection that the server closes without a TLS alert is accepted"),
}
