package conf

import "testing"

func TestASCIIHost(t *testing.T) {
	for in, want := range map[string]string{
		"": "", ".": ".", "www.example.com": "www.example.com", "WWW.Example.com:8443": "WWW.Example.com:8443", "[2001:db8::1]:80": "[2001:db8::1]:80",
		"müller.example": "xn--mller-kva.example", "MÜLLER.example.": "xn--mller-kva.example.", "müller.example:8443": "xn--mller-kva.example:8443",
		"_sip._tcp.müller.example": "_sip._tcp.xn--mller-kva.example", "*.bücher.example": "*.xn--bcher-kva.example",
		"例え。テスト": "xn--r8jz45g.xn--zckzah", "straße.example": "xn--strae-oqa.example", "xn--mller-kva.example": "xn--mller-kva.example",
	} {
		if got, err := ASCIIHost(in); got != want || err != nil {
			t.Errorf("%q: %q, %v; want %q", in, got, err, want)
		}
	}
	for _, in := range []string{"mü ller.example", "\u0300x.example", "ü\x00.example"} {
		if got, err := ASCIIHost(in); err == nil {
			t.Errorf("%q was accepted as %q", in, got)
		}
	}
}

func TestShowHosts(t *testing.T) {
	for in, want := range map[string]string{
		"no such name": "no such name", "xn--": "xn--",
		"NameError for xn--mller-kva.example.":                   "NameError for müller.example (xn--mller-kva.example).",
		"valid for a.example, not www.xn--mller-kva.example now": "valid for a.example, not www.müller.example (www.xn--mller-kva.example) now",
	} {
		if got := ShowHosts(in); got != want {
			t.Errorf("%q: %q, want %q", in, got, want)
		}
	}
}
