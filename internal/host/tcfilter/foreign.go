package tcfilter

import (
	"fmt"
	"strings"

	"github.com/cilium/ebpf"
	"github.com/vishvananda/netlink"
)

// Ingress describes the programs and tc filters for the incoming packets of an interface.
type Ingress struct {
	// Foreign names the first one of another application, such as "a tc filter of type u32"; "" if there is none.
	Foreign  string
	Revision uint64 // see [Host.IngressRevision]
}

// Ingress lists the programs and tc filters for the incoming packets of an interface.
func (h *Host) Ingress(l netlink.Link) (Ingress, error) {
	k, err := Filter{}.hook(h, l)
	if err != nil {
		return Ingress{}, err
	}
	out := Ingress{Revision: k.tcx.revision}
	if own := len(k.leadingTCX()); own < len(k.tcx.programs) {
		id := k.tcx.programs[own]
		out.Foreign = strings.TrimSpace(fmt.Sprint("the tcx program ", id, " ", k.nameOf(id)))
	} else if k.foreign != nil {
		out.Foreign = fmt.Sprintf("a tc filter of type %s with priority %d", k.foreign.Type(), k.foreign.Attrs().Priority)
	}
	return out, nil
}

// IngressRevision returns a number that changes with the tcx programs of an interface, for which the kernel sends no notifications. It is 0
// without tcx.
func (h *Host) IngressRevision(index int) uint64 {
	list := tcx{index: index, attach: ebpf.AttachTCXIngress}
	_ = h.enter(list.query)
	return list.revision
}
