package admission

import (
	"fmt"
	"testing"
)

func TestSiteOfASpecification(t *testing.T) {
	const (
		vips   = "vips: [192.0.2.10, {address: 192.0.2.20, other_ports: closed}]\n"
		plain  = "{name: plain, address: 192.0.2.10, port: 80, real_servers: []}"
		hashed = "{name: hashed, address: 192.0.2.10, port: 81, scheduler: mh, real_servers: []}"
		marked = "{name: marked, fwmark: 1, real_servers: []}"
	)
	for text, want := range map[string]string{
		vips + "services: [" + plain + "]":                 "1 services, closed [192.0.2.20], hashes false, own marks false",
		vips + "services: [" + hashed + ", " + plain + "]": "2 services, closed [192.0.2.20], hashes true, own marks false",
		"vips: [192.0.2.10]\nservices: [" + marked + "]":   "0 services, closed [], hashes false, own marks true",
	} {
		s := siteOf(parseSpec(t, text), nil)
		got := fmt.Sprintf("%d services, closed %v, hashes %t, own marks %t", len(s.services), s.closed, s.hashes, s.ownMarks)
		if got != want {
			t.Errorf("%s: got %s, want %s", text, got, want)
		}
	}
}
