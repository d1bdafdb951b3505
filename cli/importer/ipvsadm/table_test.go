package ipvsadm

import (
	"fmt"
	"strings"
	"testing"
)

func TestServicesAreFoundAfterDeletions(t *testing.T) {
	const rules = `-A -t 192.0.2.1:80
-C
-A -t 192.0.2.1:80
-A -t 192.0.2.2:80
-D -t 192.0.2.1:80
-A -t 192.0.2.1:80
-a -t 192.0.2.1:80 -r 10.0.0.1
-a -t 192.0.2.2:80 -r 10.0.0.2
`
	r, err := Read(strings.NewReader(rules), "rules")
	if err != nil {
		t.Fatal(err)
	}
	var got []string
	for i := range r.Services {
		for _, server := range r.Services[i].RealServers {
			got = append(got, fmt.Sprint(r.Services[i].Addr, " ", server.Name))
		}
	}
	if want := "[192.0.2.2 10.0.0.2 192.0.2.1 10.0.0.1]"; fmt.Sprint(got) != want {
		t.Errorf("got %v, want %s", got, want)
	}
}
