package layout

func init() {
	rules = append(rules, rule{"internal/tcfilter", []string{"internal/dump"}, "BPF filters on interfaces, for directors and agents"})
}
