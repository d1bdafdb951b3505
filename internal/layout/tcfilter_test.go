package layout

func init() {
	rules = append(rules,
		rule{"internal/tcfilter", []string{"internal/dump"}, "BPF filters on interfaces, for directors and agents"},
		rule{"internal/kernelfeatures", []string{"controller/spec", "distributor/config", "internal/tcfilter", "realserver"},
			"compares a file with the kernel"},
		rule{"controller/fence", []string{"internal/tcfilter"}, "a BPF filter with its deadlines"},
		rule{"controller/health/dnat", []string{"controller/spec", "internal/tcfilter"}, "a BPF filter with its flows"},
	)
}
