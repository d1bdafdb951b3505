package director

import (
	"context"
	"net/netip"
	"testing"
	"time"

	"github.com/drover-lb/drover/api/spec"
	"github.com/drover-lb/drover/controller/kernel"
	"github.com/drover-lb/drover/controller/kernel/kerneltest"
)

// Of the VIPs that a killed director has left behind, only the anycast VIPs are adopted, because routers keep sending packets for them.
func TestExistingVIPs(t *testing.T) {
	f, err := spec.Parse("director.yaml", []byte(`
director: {interface: eth0}
bgp: {as: 65001, peers: [{address: 10.0.0.1, as: 65000}]}
vips: [192.0.2.10, {address: 198.51.100.10, announce: bgp}, {address: 198.51.100.11, announce: none}]
services: []
`))
	if err != nil {
		t.Fatal(err)
	}
	k := kerneltest.New("eth0", "lo")
	put := func(link, address string) {
		l, err := k.Link(t.Context(), link)
		if err == nil {
			err = k.SetAddress(t.Context(), l.Index, netip.MustParsePrefix(address), time.Minute)
		}
		if err != nil {
			t.Fatal(err)
		}
	}
	for _, step := range []struct{ link, address, want string }{
		{"eth0", "192.0.2.10/32", ""},    // needs the lease
		{"eth0", "198.51.100.10/32", ""}, // anycast VIPs are on the loopback interface
		{"lo", "198.51.100.10/32", "198.51.100.10"},
		{"lo", "198.51.100.11/32", "198.51.100.10 198.51.100.11"},
	} {
		put(step.link, step.address)
		got, err := existingVIPs(k, f)
		text := ""
		for i, v := range got {
			if i > 0 {
				text += " "
			}
			text += v.Prefix.Addr().String()
		}
		if err != nil || text != step.want {
			t.Errorf("with %s on %s: got %q, %v; want %q", step.address, step.link, text, err, step.want)
		}
	}
}

// slowKernel does not respond to the first requests in time.
type slowKernel struct {
	*kerneltest.Kernel
	late int
}

func (k *slowKernel) Link(ctx context.Context, name string) (kernel.Link, error) {
	if k.late--; k.late >= 0 {
		return kernel.Link{}, context.DeadlineExceeded
	}
	return k.Kernel.Link(ctx, name)
}

// A director starts even if the kernel responds slowly, as on a busy machine.
func TestExistingVIPsFromSlowKernel(t *testing.T) {
	f, err := spec.Parse("director.yaml", []byte("director: {interface: eth0}\nvips: [{address: 198.51.100.11, announce: none}]\nservices: []\n"))
	if err != nil {
		t.Fatal(err)
	}
	if got, err := existingVIPs(&slowKernel{kerneltest.New("eth0", "lo"), 3}, f); err != nil || len(got) != 0 {
		t.Errorf("%v, %v", got, err)
	}
}
