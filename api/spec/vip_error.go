package spec

import (
	"net/netip"

	"github.com/drover-lb/drover/internal/conf"
)

// VIPError returns an error about a VIP in a parsed document, including its location.
func VIPError(name string, content []byte, vip netip.Addr, message string) error {
	var raw rawFile
	r, err := conf.Parse(name, content, &raw)
	if err != nil {
		return err
	}
	for i, v := range raw.VIPs.V {
		if in := r.In("vips[%d]", i); v.V.Address.Set && in.Prefix(v.V.Address, "address").Addr() == vip {
			in.Errorf(v.V.Address.Pos, "address", "%s", message)
			break
		}
	}
	return r.Err()
}
