package ipvsadm

import (
	"strings"
	"testing"

	"github.com/drover-lb/drover/api/spec"
	"github.com/drover-lb/drover/cli/importer"
	"github.com/drover-lb/drover/controller/plan"
)

// The table of an imported specification has the original rules.
func TestRulesArePreserved(t *testing.T) {
	const rules = `-A -t 192.0.2.10:80 -s sh -p 360 -M 255.255.255.0 -b sh-fallback,sh-port
-a -t 192.0.2.10:80 -r 10.0.0.11:80 -g -w 11 -x 1000 -y 800
-A -u 192.0.2.10:53 -s rr -o
-a -u 192.0.2.10:53 -r 10.0.0.11:5353 -m -w 0
-A -t [2001:db8::10]:80 -s wlc -p 600 -M 64
-a -t [2001:db8::10]:80 -r [fd00::11]:80 -g -w 1
-A -f 7 -s wlc
-a -f 7 -r 10.0.0.11:0 -i -w 1
`
	r, err := Read(strings.NewReader(rules), "rules")
	if err != nil {
		t.Fatal(err)
	}
	text, refused := r.Document("rules")
	f, err := spec.ParseSpec("spec", text)
	if err != nil || len(refused) > 0 {
		t.Fatalf("%v, %v\n%s", err, refused, text)
	}
	p := plan.Diff(plan.Want(&f.Spec), plan.State{}, plan.Owner(spec.OwnAll, nil))
	got, want := strings.Split(strings.TrimSpace(p.String()), "\n"), strings.Split(strings.TrimSpace(rules), "\n")
	for _, line := range want {
		if !strings.Contains(strings.Join(got, "\n"), line) {
			t.Errorf("%q is not in\n%s", line, p)
		}
	}
	if len(got) != len(want) {
		t.Errorf("%d rules became %d\n%s", len(want), len(got), p)
	}
}

func TestOtherRules(t *testing.T) {
	r, err := Read(strings.NewReader("-C\n-A -t www.example.com:http -s rr\n-a -t 192.0.2.1:80 -r 10.0.0.1:80\n-Z\nhello\n"), "rules")
	if err != nil || len(r.Services) > 0 || r.Report.Count(importer.NotTranslated) != 3 {
		t.Errorf("%v, %+v", err, r)
	}
}

func TestListingHidesTheTypeOfATunnel(t *testing.T) {
	const listing = "Prot LocalAddress:Port Scheduler Flags\nTCP 192.0.2.10:80 rr\n -> 10.0.0.11:80 Tunnel 1 0 0\n -> 10.0.0.12:80 " +
		"Route 1 0 0\n"
	r, err := Read(strings.NewReader(listing), "listing")
	if err != nil || r.Report.Count(importer.Approximated) != 1 || !strings.Contains(r.Report[1].Why, "IPIP is assumed") {
		t.Errorf("got %+v, %v", r, err)
	}
}
