package keepalived

import (
	"fmt"
	"slices"
	"strings"
	"testing"
)

// blocks lists the keywords of keepalived 2.2 and 2.3 by block; %s represents one of them.
var blocks = []struct{ name, text, keywords string }{
	{"global_defs", "global_defs {\n%s\n}\nvirtual_server 192.0.2.10 80 {\n real_server 10.0.0.11 80 {\n }\n}", `
		process_names process_name vrrp_process_name checker_process_name lvs_process_name bfd_process_name router_id notification_email_from
		smtp_server smtp_helo_name smtp_connect_timeout notification_email smtp_alert startup_script startup_script_timeout shutdown_script
		shutdown_script_timeout max_auto_priority min_auto_priority_delay smtp_alert_vrrp smtp_alert_checker checker_log_all_failures
		dynamic_interfaces no_email_faults default_interface disable_local_igmp lvs_timeouts lvs_flush lvs_flush_on_stop lvs_flush_onstop
		lvs_sync_daemon vrrp_mcast_group4 vrrp_mcast_group6 vrrp_garp_master_delay vrrp_garp_master_repeat vrrp_garp_master_refresh
		vrrp_garp_master_refresh_repeat vrrp_garp_lower_prio_delay vrrp_garp_lower_prio_repeat vrrp_down_timer_adverts vrrp_garp_interval
		vrrp_gna_interval vrrp_min_garp vrrp_garp_extra_if vrrp_vmac_garp_intvl vrrp_lower_prio_no_advert vrrp_higher_prio_send_advert
		vrrp_version vrrp_iptables vrrp_ipsets nftables nftables_priority nftables_ifindex nftables_ipvs nftables_ipvs_priority
		nftables_ipvs_start_fwmark nftables_counters vrrp_check_unicast_src vrrp_skip_check_adv_addr vrrp_strict vrrp_priority vrrp_no_swap
		vrrp_rt_priority vrrp_cpu_affinity vrrp_rlimit_rttime vrrp_rlimit_rtime notify_fifo notify_fifo_script vrrp_notify_fifo
		vrrp_notify_fifo_script vrrp_notify_priority_changes fifo_write_vrrp_states_on_reload lvs_notify_fifo lvs_notify_fifo_script
		checker_priority checker_no_swap checker_rt_priority checker_cpu_affinity checker_rlimit_rttime checker_rlimit_rtime bfd_priority
		bfd_no_swap bfd_rt_priority bfd_cpu_affinity bfd_rlimit_rttime bfd_rlimit_rtime snmp_socket enable_traps enable_snmp_vrrp
		enable_snmp_keepalived enable_snmp_rfc enable_snmp_rfcv2 enable_snmp_rfcv3 enable_snmp_checker enable_dbus dbus_service_name script_user
		enable_script_security vrrp_netlink_cmd_rcv_bufs vrrp_netlink_cmd_rcv_bufs_force vrrp_netlink_monitor_rcv_bufs
		vrrp_netlink_monitor_rcv_bufs_force process_monitor_rcv_bufs process_monitor_rcv_bufs_force lvs_netlink_cmd_rcv_bufs
		lvs_netlink_cmd_rcv_bufs_force lvs_netlink_monitor_rcv_bufs lvs_netlink_monitor_rcv_bufs_force rs_init_notifies no_checker_emails
		vrrp_rx_bufs_policy vrrp_rx_bufs_multiplier vrrp_startup_delay log_unknown_vrids vmac_prefix vmac_addr_prefix umask random_seed
		reload_check_config reload_time_file reload_repeat reload_file include_check config_save_dir tmp_config_directory data_use_instance
		use_symlink_paths v3_checksum_as_v2 snmp_vs_stats_update_interval snmp_rs_stats_update_interval dbus_no_interface_name
		vrrp_owner_ignore_adverts json_version iproute_usr_dir iproute_etc_dir state_dump_file stats_dump_file json_dump_file`},
	{"top", "%s X {\n}\nvrrp_instance V {\n virtual_ipaddress {\n 192.0.2.10\n }\n}", `
		linkbeat_use_polling net_namespace net_namespace_ipvs namespace_with_ipsets use_pid_dir instance child_wait_time track_group
		static_ipaddress static_routes static_rules garp_group linkbeat_interfaces vrrp_track_process track_file vrrp_track_file
		interface_up_down_delays SSL virtual_server_group vrrp_script bfd_instance`},
	{"vrrp_sync_group", "vrrp_sync_group G {\n%s\n}\nvrrp_instance V {\n virtual_ipaddress {\n 192.0.2.10\n }\n}", `
		group track_interface track_script track_file track_process track_bfd notify_backup notify_master notify_fault notify_stop notify
		smtp_alert global_tracking sync_group_tracking_weight notify_priority_changes`},
	{"vrrp_instance", "vrrp_instance V {\n virtual_ipaddress {\n 192.0.2.10\n }\n%s\n}", `
		use_vmac use_vmac_addr vmac_xmit_base use_ipvlan unicast_peer unicast_fault_no_peer check_unicast_src old_unicast_checksum native_ipv6
		state interface vrf dont_track_primary track_interface track_script track_file track_process track_bfd mcast_src_ip unicast_src_ip
		mcast_dst_ip track_src_ip virtual_router_id unicast_ttl version priority advert_int virtual_ipaddress_excluded promote_secondaries
		linkbeat_use_polling virtual_routes virtual_rules accept no_accept skip_check_adv_addr strict_mode preempt nopreempt preempt_delay debug
		notify_backup notify_master notify_fault notify_stop notify_deleted notify notify_master_rx_lower_pri smtp_alert notify_priority_changes
		lvs_sync_daemon_interface garp_master_delay garp_master_refresh garp_master_repeat garp_master_refresh_repeat garp_lower_prio_delay
		garp_lower_prio_repeat down_timer_adverts garp_extra_if vmac_garp_intvl lower_prio_no_advert higher_prio_send_advert kernel_rx_buf_size
		authentication no_virtual_ipaddress v3_checksum_as_v2 timer_expired_backup thread_timer_expired owner_ignore_adverts`},
	{"vrrp_script", "vrrp_script S {\nscript /bin/x\n%s\n}\nvrrp_instance V {\n track_script {\n S\n }\n virtual_ipaddress {\n " +
		"192.0.2.10\n }\n}",
		"script interval timeout weight rise fall user init_fail"},
	{"virtual_server", "virtual_server 192.0.2.10 80 {\n%s\n real_server 10.0.0.11 80 {\n TCP_CHECK {\n }\n }\n}", `
		ip_family retry delay_before_retry warmup connect_timeout delay_loop inhibit_on_failure lb_algo lvs_sched hashed ops flag-1 flag-2 flag-3
		sh-port sh-fallback mh-port mh-fallback lb_kind lvs_method persistence_engine persistence_timeout persistence_granularity protocol
		ha_suspend smtp_alert virtualhost snmp_name alpha omega quorum_up quorum_down quorum hysteresis weight sorry_server sorry_server_inhibit
		sorry_server_lvs_method real_server`},
	{"real_server", "virtual_server 192.0.2.10 80 {\n real_server 10.0.0.11 80 {\n%s\n TCP_CHECK {\n }\n }\n}", `
		weight lvs_method uthreshold lthreshold inhibit_on_failure notify_up notify_down alpha retry delay_before_retry warmup connect_timeout
		delay_loop smtp_alert virtualhost snmp_name TCP_CHECK HTTP_GET SSL_GET SMTP_CHECK DNS_CHECK MISC_CHECK PING_CHECK UDP_CHECK BFD_CHECK
		FILE_CHECK`},
	{"TCP_CHECK", check("TCP_CHECK", ""), ofChecks},
	{"PING_CHECK", check("PING_CHECK", ""), ofChecks},
	{"UDP_CHECK", check("UDP_CHECK", ""), ofChecks + " payload require_reply min_reply_length max_reply_length"},
	{"DNS_CHECK", check("DNS_CHECK", ""), ofChecks + " type name"},
	{"SMTP_CHECK", check("SMTP_CHECK", ""), ofChecks + " helo_name host"},
	{"MISC_CHECK", check("MISC_CHECK", "misc_path /bin/x"),
		"retry delay_before_retry warmup delay_loop alpha log_all_failures misc_path misc_timeout misc_dynamic user"},
	{"HTTP_GET", check("HTTP_GET", "url {\n path /\n }"), ofChecks + " nb_get_retry virtualhost http_protocol enable_sni fast_recovery url"},
	{"SSL_GET", check("SSL_GET", "url {\n path /\n }"), ofChecks +
		" nb_get_retry virtualhost http_protocol enable_sni fast_recovery tls_compliant url"},
	{"url", check("SSL_GET", "url {\n path /\n regex x\n%s\n }"),
		"path digest status_code virtualhost regex regex_no_match regex_options regex_min_offset regex_max_offset regex_stack tls_compliant"},
}

const withBlocks = `notification_email group track_interface track_script track_file track_process track_bfd unicast_peer virtual_routes
	virtual_rules virtual_ipaddress_excluded authentication real_server TCP_CHECK HTTP_GET SSL_GET SMTP_CHECK DNS_CHECK MISC_CHECK
	PING_CHECK UDP_CHECK BFD_CHECK FILE_CHECK host url`

func newest() Version { return 20500 }

const ofChecks = `connect_ip connect_port bindto bind_port bind_if connect_timeout fwmark retry delay_before_retry warmup delay_loop alpha log_all_failures`

// check is a service whose only real server has a check with these settings; %s represents another one, unless it is already present.
func check(kind, settings string) string {
	if !strings.Contains(settings, "%s") {
		settings += "\n%s"
	}
	return "virtual_server 192.0.2.10 80 {\n real_server 10.0.0.11 80 {\n " + kind + " {\n" + settings + "\n }\n }\n}"
}

// The importer only knows keywords that keepalived has.
func TestEveryDirectiveIsKnown(t *testing.T) {
	for _, b := range blocks {
		t.Run(b.name, func(t *testing.T) {
			for k := range strings.FieldsSeq(b.keywords) {
				line := k + " 1"
				if k == "real_server" {
					line = k + " 10.0.0.12"
				}
				if b.name != "top" && slices.Contains(strings.Fields(withBlocks), k) {
					line += " {\n}"
				}
				r, err := Read(files(t, "keepalived.conf", fmt.Sprintf(b.text, line)), Options{Installed: newest})
				if err != nil {
					t.Errorf("%s: %v", k, err)
					continue
				}
				for _, n := range r.Report {
					if strings.Contains(n.Why, "no such keyword") {
						t.Errorf("%s", n)
					}
				}
			}
		})
	}
}

// The effect of a directive compared with keepalived's defaults. The text is from the specification, its comments, or the lines for the
// director's file.
func TestDirectives(t *testing.T) {
	tcp, http := check("TCP_CHECK", ""), check("HTTP_GET", "url {\n path /\n%s\n }")
	get := check("HTTP_GET", "url {\n path /\n }")
	ssl := check("SSL_GET", "url {\n path /\n virtualhost www.example.com\n }")
	misc := check("MISC_CHECK", "")
	virtual := "virtual_server 192.0.2.10 80 {\n protocol TCP\n%s\n real_server 10.0.0.11 80 {\n }\n real_server 10.0.0.12 80 {\n weight " +
		"3\n }\n}"
	vrrp := "vrrp_script S {\nscript \"/bin/x -a\"\n}\nvrrp_instance V {\n track_script {\n S\n }\n virtual_ipaddress {\n 192.0.2.10/24\n " +
		"}\n%s\n}"
	for _, tc := range []struct{ text, directive, want string }{
		{tcp, "", "{type: tcp, path: rip, interval: 1m, fast_interval: 1s, timeout: 5s, rise: 1, fall: 2}"},
		{tcp, "nb_get_retry 3", "rise: 1, fall: 2}"}, // only for HTTP_GET and SSL_GET
		{tcp, "delay_loop 1\nretry 3\ndelay_before_retry 5", "interval: 1s, fast_interval: 1s, timeout: 5s, rise: 1, fall: 16}"},
		{tcp, "delay_loop 1\nretry 30\ndelay_before_retry 5", "down after 100 failures"},
		{tcp, "retry 0", "fall: 1}"},
		{tcp, "connect_port 8080", "path: rip, port: 8080,"},
		{tcp, "connect_ip 10.0.0.99", "not translated: connect_ip 10.0.0.99"},
		{get, "", "{type: http, path: rip, interval: 1m, fast_interval: 3s, timeout: 5s, rise: 1, fall: 2, status: [200-299]}"},
		{get, "nb_get_retry 3", "fall: 4,"},
		{get, "retry 3\nnb_get_retry 1", "fall: 2,"},
		{http, "status_code 200\nstatus_code 301-302 x", "status: [200, 301-302]"},
		{http, `regex "\\d+ \x41"`, `body: "\\d+ A"`},
		{http, "regex a\nregex_options extended", "not translated: regex_options"},
		{http, "regex a\nregex_min_offset 9", "not translated: regex_min_offset"},
		{http, "digest 640205b7b0fc66c1ea91c463fac6334d", "not translated: digest"},
		{ssl, "", `server_name: "", verify: false`},
		{ssl, "enable_sni", "host: www.example.com, status: [200-299], verify: false"},
		{ssl, "sni_name example.org", "keepalived has this keyword from 2.4.4"},
		{check("DNS_CHECK", ""), "", "{type: dns, path: rip, interval: 1m, fast_interval: 1m, timeout: 5s, rise: 1, fall: 4}"},
		{check("SMTP_CHECK", ""), "host {\nconnect_port 2525\n}", "{type: smtp, path: rip, port: 2525,"},
		{misc, "misc_path \"/bin/x 'a b' c\"", `timeout: 1m, rise: 1, fall: 1, command: ["/bin/x", "a b", c], user: root}`},
		{misc, "misc_path /bin/x\nuser www-data", "user: www-data}"},
		{misc, "misc_path \"killall -0 x\"", `command: ["/usr/bin/env", killall, "-0", x]`},
		{misc, "misc_path \"ss -ltn | grep -q ':80 '\"", `command: ["/bin/sh", "-c", "ss -ltn | grep -q ':80 '"]`},
		{misc, "misc_path \"[[ -f /x ]]\"", "not translated: misc_path [[ -f /x ]]"},
		{misc, "misc_path /bin/x\nmisc_dynamic", "min_weight: 0, max_weight: 253"},
		{virtual, "", "scheduler: wlc\n    forwarding: masquerade\n    real_servers:\n      - 10.0.0.11\n      - {address: 10.0.0.12, weight: " +
			"3}"},
		{virtual, "sorry_server 10.0.0.9\nsorry_server_inhibit", "not translated: sorry_server_inhibit"},
		{virtual, "weight 7", "{address: 10.0.0.11, weight: 7}\n      - {address: 10.0.0.12, weight: 3}"},
		{virtual, "persistence_timeout", "persistence: {timeout: 360s}"},
		{virtual, "persistence_granularity 255.255.255.0", "persistence: {timeout: 360s, netmask: 24}"},
		{virtual, "lb_algo none", "not translated: lb_algo none"},
		{virtual, "lb_kind dr", "forwarding: masquerade"},
		{virtual, "lb_algo rr\nsh-port", "approximated: sh-port"},
		{vrrp, "", "{name: s, command: [/bin/x, '-a'], every: 1s, fall: 1, rise: 1, user: root}"},
		{vrrp, "", "- {address: 192.0.2.10/24, interface: eth0}"},
		{vrrp, "", "preempt: true"},
		{vrrp, "preempt_delay 300", "preempt: 5m0s"},
		{vrrp, "state MASTER\nnopreempt", "preempt: true"},
		{vrrp, "lvs_sync_daemon_interface eth1", "sync: {interface: eth1}"},
		{vrrp, "use_vmac_addr", "virtual_mac: true"},
		{vrrp, "strict_mode", "not translated: strict_mode"},
		{vrrp, "strict_mode\naccept", "not translated: strict_mode"},
		{vrrp, "strict_mode\naccept\nversion 3", "not_translated: []"},
		{"global_defs {\nvrrp_strict\nvrrp_version 3\n}\n" + vrrp, "accept", "not_translated: []"},
		{strings.ReplaceAll(vrrp, "192.0.2.10/24", "2001:db8::10/64"), "strict_mode\naccept", "not_translated: []"},
		{misc, "misc_path \"pidof nginx || systemctl stop keepalived\"", "it controls keepalived"},
		{misc, "misc_path \"killall -0 keepalived\"", "looks for its process"},
		{vrrp, "notify_fault \"/bin/systemctl restart keepalived\"", "it controls keepalived"},
		{vrrp, "no_accept", "interface: eth0, other_ports: closed}"},
		{vrrp, "no_accept\naccept", "interface: eth0}"},
		{vrrp, "no_accept\npriority 255", "interface: eth0}"},
		{vrrp, "strict_mode", "interface: eth0}"},
		{vrrp + "\nvirtual_server fwmark 1 {\nreal_server 10.0.0.11 80 {\n}\n}\n", "no_accept", "not translated: no_accept"},
		{vrrp, "strict_mode off", "not_translated: []"},
		{vrrp, "priority 255", "priority: 254"},
	} {
		r, err := Read(files(t, "keepalived.conf", fmt.Sprintf(tc.text, tc.directive)), Options{})
		if err != nil {
			t.Errorf("%s: %v", tc.directive, err)
			continue
		}
		if text, refused := r.Document("keepalived.conf"); !strings.Contains(string(text), tc.want) || len(refused) > 0 {
			t.Errorf("%s: %q is not in\n%s%v", tc.directive, tc.want, text, refused)
		}
	}
}
