package ipvsadm

import (
	"strings"
	"testing"

	"github.com/drover-lb/drover/api/spec"
)

// Rules, listings and scripts give an error or a valid specification.
func FuzzRead(f *testing.F) {
	f.Add("-A -t 10.0.0.100:80 -s wrr -p 60\n-a -t 10.0.0.100:80 -r 10.0.0.11:80 -g -w 2\n-A -f 7 -6\n-a -f 7 -6 -r [fd00::1]:0 -i\n")
	f.Add("Prot LocalAddress:Port Scheduler Flags\n  -> RemoteAddress:Port Forward Weight ActiveConn InActConn\n" +
		"UDP  10.0.0.100:53 rr ops\n  -> 10.0.0.11:5353 Masq 1 0 0\n")
	f.Add("#!/bin/sh\nVIP=10.0.0.100\nipvsadm -A -t $VIP:80\nfor i in 11 12; do ipvsadm -a -t $VIP:80 -r 10.0.0.$i -g; done\n")
	f.Fuzz(func(t *testing.T, text string) {
		r, err := Read(strings.NewReader(text), "rules")
		if err != nil {
			return
		}
		doc, _ := r.Document("rules")
		if _, err := spec.ParseSpec("site.yaml", doc); err != nil {
			t.Errorf("%v\n%s\nfrom\n%s", err, doc, text)
		}
	})
}
