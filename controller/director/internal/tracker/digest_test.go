package tracker

import (
	"testing"

	"github.com/drover-lb/drover/api/spec"
)

// Directors of adjacent releases compare digests. These are the ones of 0.10.0.
func TestDigestsStayTheSame(t *testing.T) {
	const start = "director: {interface: eth0}\ncluster: {name: a, address: 10.0.0.2, key_file: /k, voters: [{name: a, address: 10.0.0.2}], "
	for want, check := range map[string]string{
		"740218f2ff6f6fe5c4797b8a": `{type: tcp, port: 81, send: a, expect: b}`,
		"298904f35a3d9fa0846709e1": `{type: https, port: 443, host: a.example, uri: /a, method: HEAD, headers: ["A: b"], status: 200, ` +
			`body: ok, ca: /ca, cert: /c, key: /k}`,
		"0cabfc4e2530cdfb32f7218f": `{type: dns, port: 53, protocol: udp, record: A}`,
		"e6648c2763cba328ccb59efb": `{type: udp, port: 53, send: a, expect: b, require_reply: false}`,
		"50a398af48c8c7c3e0121f60": `{type: grpcs, port: 1, service: a, verify: false}`,
		"a3268f3924c239aea62302a9": `{type: smtp, port: 25}`,
		"9670b25ef805400e043282ed": `{type: script, command: /bin/true}`,
	} {
		f, err := spec.Parse("f", []byte(start+"trackers: [{name: t, check: "+check+"}]}\n"))
		if err != nil {
			t.Fatal(err)
		}
		if got := Digest(&f.Cluster.Trackers[0]); got != want {
			t.Errorf("%s: got %s, want %s", check, got, want)
		}
	}
}
