package layout

func init() {
	rules = append(rules, rule{"doctor", []string{"internal/plaintext",
		"controller", "controller/spec", "realserver", "distributor/config", "conf", "cluster",
		"cluster/settings", "speaker/settings", "sysctl", "arp", "ipvs", "internal/host", "internal/config/kernelfeatures"},
		"checks a host for all daemons: it reads their files and knows their kernel settings, but runs none of them"})
}
