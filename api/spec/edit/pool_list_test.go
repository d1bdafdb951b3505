package edit

import (
	"net/netip"
	"testing"

	"github.com/drover-lb/drover/api/spec"
	"github.com/drover-lb/drover/ipvs"
)

// A drain lists a member of a pool, and its end deletes it. Applying the original file afterwards must not be a change.
func TestListingAndDeletingMemberRestoresText(t *testing.T) {
	web, address := Ref{Name: "web"}, netip.MustParseAddr("10.0.0.1")
	member := spec.RealServer{Destination: ipvs.Destination{DestKey: ipvs.DestKey{Addr: address}, Weight: 1, Forward: ipvs.DirectRoute}}
	member.Drain.On = true
	for _, service := range []string{
		"  - name: web\n    address: 192.0.2.10\n    port: 80\n    pool: web # agents\n",
		"  - {name: web, address: 192.0.2.10, port: 80, pool: web}\n",
	} {
		text := "vips: [192.0.2.10]\nservices:\n" + service
		listed, err := Apply([]byte(text), AddServer(web, member))
		if err != nil {
			t.Fatal(err)
		}
		deleted, err := Apply(listed.Text, DeleteServer(web, ServerRef{Addr: address}))
		if err != nil {
			t.Fatal(err)
		}
		if string(deleted.Text) != text {
			t.Errorf("got\n%s\nwant\n%s", deleted.Text, text)
		}
	}
}
