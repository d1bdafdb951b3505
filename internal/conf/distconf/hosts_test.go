package distconf

import "testing"

// Browsers send international names in their ASCII form.
func TestInternationalHosts(t *testing.T) {
	f, err := Parse("distributor.yaml", []byte("listeners: [{address: 0.0.0.0, port: 80}]\npools: [{name: a, port: 80, real_servers: [10.0.0.1]}]\nroutes:\n  - {host: [Müller.example, '*.bücher.example'], pool: a}\n  - {pool: a}\n"))
	if err != nil {
		t.Fatal(err)
	}
	if got, want := f.Routes[0].Hosts, []Host{{Name: "xn--mller-kva.example"}, {Name: "xn--bcher-kva.example", Wildcard: true}}; len(got) != 2 || got[0] != want[0] || got[1] != want[1] {
		t.Errorf("got %v, want %v", got, want)
	}
}
