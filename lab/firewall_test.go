package lab

import (
	"fmt"
	"testing"
)

// A firewall allows the requests of clients, regardless of how the lab sends them.
func TestTargets(t *testing.T) {
	c, err := load(t, small+`  - run: {host: client, command: [drover, tickets, check, "10.0.0.100:443"]}
  - run: {host: rs1, command: [true, "10.0.0.100:9"]}
  - repeat:
      times: 2
      steps:
        - within: 5s
          until:
            - run: {host: client, command: [openssl, "[fd00::100]:8443"]}
services: ["10.0.0.101:53"]
`)
	if err != nil {
		t.Fatal(err)
	}
	const want = "[10.0.0.101:53 10.0.0.100:80 10.0.0.100:7 10.0.0.100:443 [fd00::100]:8443]"
	if got := fmt.Sprint(c.targets()); got != want {
		t.Errorf("got %s, want %s", got, want)
	}
}
