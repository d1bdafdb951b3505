package gossip

import "fmt"

// Problem describes in one sentence why a VIP is not ready. host is the subject: the name of the real server, or a phrase such as
// "this host".
func (v AgentVIP) Problem(host string) string {
	var text string
	switch v.Phase {
	case "answered":
		text = fmt.Sprintf("%s would answer ARP requests for %s", host, v.Address)
	case "failed":
		text = fmt.Sprintf("%s cannot add %s", host, v.Address)
	default:
		text = fmt.Sprintf("%s does not have %s yet", host, v.Address)
	}
	if v.Reason == "" {
		return text
	}
	return fmt.Sprintf("%s (%s)", text, v.Reason)
}
