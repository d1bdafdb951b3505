package spec

import (
	"fmt"
	"strings"
	"testing"
)

func withClients(value string) (*File, error) {
	return ParseSpec("f", []byte("vips: [192.0.2.10]\nservices:\n- {address: 192.0.2.10, port: 80, real_servers: [], clients: "+value+"}\n"))
}

func TestClients(t *testing.T) {
	const nobody = "{true [] []}"
	for value, row := range map[string]struct{ want, refusal string }{
		"{allow: 10.0.0.0/8, deny: [10.0.0.1, 10.0.0.4-10.0.0.7]}": {"{true [10.0.0.0/8] [10.0.0.1/32 10.0.0.4/30]}", ""},
		"{deny: []}":                  {"{false [] []}", ""},
		"{deny: }":                    {"{false [] []}", ""},
		"{allow: []}":                 {nobody, "clients: allow: is empty"},
		"{allow: , deny: [10.0.0.1]}": {"{true [] [10.0.0.1/32]}", "clients: allow: is empty"},
		"{}":                          {nobody, "clients: is empty"},
		"null":                        {nobody, "clients: is empty"},
	} {
		f, err := withClients(value)
		if err != nil {
			t.Errorf("%s: %v", value, err)
			continue
		}
		refusal := f.Warnings.Refusal()
		if got := fmt.Sprint(f.Spec.Services[0].Clients); got != row.want {
			t.Errorf("%s: got %s, want %s", value, got, row.want)
		}
		if (refusal == nil) != (row.refusal == "") || !strings.Contains(fmt.Sprint(refusal), row.refusal) {
			t.Errorf("%s: got the refusal %v, want %q", value, refusal, row.refusal)
		}
		if again, err := ParseSpec("", f.Spec.Format()); err != nil || !again.Spec.Equal(&f.Spec) {
			t.Errorf("%s changes when it is formatted: %v\n%s", value, err, f.Spec.Format())
		}
	}
	if f, err := withClients(`{allow: ["2001:db8::/32"]}`); err != nil || !strings.Contains(fmt.Sprint(f.Warnings), "admits nobody") {
		t.Errorf("a list of another family: %v", err)
	}
}

func TestInvalidRestrictionsOfClients(t *testing.T) {
	for text, want := range map[string]string{
		"{vips: [], services: [{fwmark: 1, clients: {deny: [10.0.0.1]}, real_servers: []}]}":                     "with an address",
		"{vips: [{address: 192.0.2.10, other_ports: closed}], services: [{fwmark: 1, real_servers: []}]}":        "with other_ports",
		"{vips: [], services: [{address: 192.0.2.1, port: 1, clients: {deny: [10.0.0.1/8]}, real_servers: []}]}": "write 10.0.0.0/8",
		"{vips: [], services: [{address: 192.0.2.1, port: 1, clients: {allow: [a, null]}, real_servers: []}]}":   "is not an address",
		"{vips: [], services: [], never_ban: [office]}":                                                          "is not an address",
	} {
		if _, err := ParseSpec("f", []byte(text)); !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("%s: got %v, want %s", text, err, want)
		}
	}
	f, err := ParseSpec("f", []byte("vips:\n- address: 192.0.2.10\n  other_ports:\nservices: [{fwmark: 1, family: ipv6, real_servers: []}]\n"))
	if err != nil || !f.Spec.VIPs[0].Closed || f.Warnings.Refusal() == nil {
		t.Errorf("other_ports without a value must be refused, and close the VIP: %v", err)
	}
}
