package layout

func init() {
	rules = append(rules,
		rule{"distributor/internal/message", nil, "pure: HTTP messages, independent of the protocol version"},
		rule{"distributor/internal/fair", nil, "a leaf: background jobs of many clients"},
	)
}
