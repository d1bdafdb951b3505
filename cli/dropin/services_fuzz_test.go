package dropin

import (
	"strings"
	"testing"
)

// Each name that is printed for a port is also accepted.
func FuzzServices(f *testing.F) {
	f.Add("http 80/tcp www # comment\nhttp 8080/tcp\ndomain 53/udp\nbig 65536/tcp\nalone\n")
	f.Fuzz(func(t *testing.T, text string) {
		s := readServices(strings.NewReader(text))
		for at, name := range s.names {
			if _, ok := s.port(name, at.protocol); !ok || name == "" || strings.ContainsAny(name, "# \t") {
				t.Errorf("%+v has the name %q, which is not accepted", at, name)
			}
		}
	})
}
