package layout

func init() {
	rules = append(rules, []rule{
		{"tickets", nil, "a pure leaf: which keys are valid at a time, and the formats of their files"},
		{"realserver/keyfile", []string{"internal/host/atomicfile", "conf", "tickets", "internal/host/program"},
			"writes the keys that it receives"},
	}...)
}
