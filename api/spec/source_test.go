package spec

import (
	"strings"
	"testing"
)

func TestSourceDeclarations(t *testing.T) {
	for text, want := range map[string]string{
		`{name: k8s, addresses: [192.0.2.128/26, "2001:db8::/120", 192.0.2.7], group: blue}`:   "",
		`{name: ../x, addresses: [192.0.2.7]}`:                                                 "lower-case letters",
		`{name: a, addresses: [192.0.2.10-192.0.2.20, "2001:db8::1-2001:db8::ff"]}`:            "",
		`{name: a, addresses: [192.0.2.10-192.0.2.20, 192.0.2.20]}`:                            "overlaps",
		`{name: a, addresses: ["2001::1-2003::fffe", "2004::1-2007::fffe", "2008::1-2009::"]}`: "at most 256",
		`{name: a}`:                              "list of 1 to 256",
		`{name: a, addresses: [192.0.2.130/26]}`: "write 192.0.2.128/26",
		`{name: a, addresses: [0.0.0.0/0]}`:      "unspecified",
		`{name: a, addresses: [192.0.2.7]}, {name: a, addresses: [192.0.2.8]}`:    "earlier source",
		`{name: a, addresses: [192.0.2.7]}, {name: b, addresses: [192.0.2.0/24]}`: `overlaps 192.0.2.7/32 of source "a"`,
	} {
		f, err := ParseSpec("f", []byte("vips: []\nservices: []\nsources: ["+text+"]\n"+
			"listeners: [{address: 192.0.2.1, port: 80}]\npools: [{name: p, real_servers: [\"10.0.0.1:80\"]}]\nroutes: [{pool: p}]\n"))
		if (err == nil) != (want == "") || err != nil && !strings.Contains(err.Error(), want) {
			t.Errorf("%s: %v, want %q", text, err, want)
		}
		if err != nil {
			continue
		}
		if again, err := ParseSpec("f", f.Spec.Format()); err != nil || !again.Spec.Equal(&f.Spec) || len(f.Spec.Sources) != 1 {
			t.Errorf("%s: %v", f.Spec.Format(), err)
		}
	}
}

func TestSourceIsConfined(t *testing.T) {
	declared, err := ParseSpec("f", []byte("vips: []\nservices: []\nsources: [{name: k8s, addresses: [192.0.2.128/26]}]"))
	if err != nil {
		t.Fatal(err)
	}
	service := func(keys string) string { return "vips: [192.0.2.130]\nservices: [{real_servers: [], " + keys + "}]" }
	const at = "address: 192.0.2.130, port: 80, "
	for text, want := range map[string]string{
		service(at + "name: " + strings.Repeat("n", 150)):                    "",
		service(at + "name: " + strings.Repeat("n", 151)):                    "1 to 150",
		service("address: 192.0.2.131, port: 80"):                            "add it to vips",
		service("address: 192.0.2.130, port: [80, 443]"):                     "one port",
		service("fwmark: 5"):                                                 notInSource,
		service(at + "pool: web"):                                            notInSource,
		service(at + "min_servers: 1"):                                       notInSource,
		service(at + "health: {sorry_server: local}, checks: [tcp]"):         notInSource,
		service(at + "checks: [{type: script, command: [/bin/true]}]"):       notInSource,
		service(at + "checks: [{type: tls, server_name: a, ca: /etc/x}]"):    notInSource,
		service(at + "checks: [{type: tcp, path: rip, mark: 1}]"):            notInSource,
		"vips: [192.0.2.10]\nservices: []":                                   "must be in 192.0.2.128/26",
		"vips: [192.0.2.130/24]\nservices: []":                               "has only an address",
		"vips: [{address: 192.0.2.130, interface: eth1}]\nservices: []":      "has only an address",
		"vips: []\nservices: []\nsources: [{name: b, addresses: [1.2.3.4]}]": "sources",
	} {
		_, err := ParseSource("f", []byte(text), &declared.Spec.Sources[0])
		if (err == nil) != (want == "") || err != nil && !strings.Contains(err.Error(), want) {
			t.Errorf("%s: %v, want %q", text, err, want)
		}
	}
}
