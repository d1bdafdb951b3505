package layout

func init() {
	rules = append(rules, rule{"distributor/internal/message", nil, "pure: HTTP messages, independent of the protocol version"})
}
