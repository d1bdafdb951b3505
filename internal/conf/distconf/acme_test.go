package distconf

import (
	"fmt"
	"strings"
	"testing"
)

func TestACME(t *testing.T) {
	for acme, want := range map[string]string{
		"admin@example.com": "[shop.example.com www.example.com] admin@example.com " + LetsEncrypt + " [tls-alpn-01 http-01]",
		"true":              "[shop.example.com www.example.com]  " + LetsEncrypt + " [tls-alpn-01 http-01]",
		"{names: [Ä.Example.com., a.example.com], directory: 'https://ca.internal/acme', challenge: http-01}": "[xn--4ca.example.com a.example.com]  https://ca.internal/acme [http-01]",
		"{email: me}":               `email: "me" is not an email address such as admin@example.com: use acme: true to omit it`,
		"{names: '*.example.com'}":  "*.example.com requires a DNS challenge",
		"{names: [localhost]}":      `"localhost" is not a public host name`,
		"{names: [10.0.0.1]}":       `"10.0.0.1" is not a public host name`,
		"{directory: 'http://a/b'}": "must be an https URL",
		"{eab: {key_id: a}}":        "eab: key_file: is required",
		"{challenge: dns-01}":       `dns-01 requires dns`,
		"{names: []}":               "names is required, such as [www.example.com]",
		"false":                     "certificates: is required with protocol https",
	} {
		f, err := Parse("f", []byte("listeners: [{address: 127.0.0.1, port: 80}, {address: 127.0.0.1, port: 443, protocol: https, acme: "+acme+
			"}]\nroutes: [{host: [www.example.com, shop.example.com, '*.example.net', 10.0.0.1, intern], answer: 200}, {listener: 80, host: old.example.com, answer: 404}]"))
		got := fmt.Sprint(err)
		if err == nil {
			a := f.Listeners[1].ACME
			got = fmt.Sprint(a.Names, " ", a.Email, " ", a.Directory, " ", a.Challenges)
		}
		if !strings.Contains(got, want) {
			t.Errorf("%s: got %s, want %s", acme, got, want)
		}
	}
}
