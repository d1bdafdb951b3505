package layout

func init() {
	rules = append(rules,
		rule{"controller/fence", []string{"internal/host/tcfilter", "internal/host/boottime"}, "a BPF filter with its deadlines"},
		rule{"controller/health/dnat", []string{"controller/spec", "internal/host"}, "a BPF filter with its flows"},
	)
}
