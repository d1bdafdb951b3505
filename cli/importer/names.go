package importer

import (
	"fmt"
	"strings"

	"github.com/drover-lb/drover/ipvs"
)

// NameServices names the services that the source has not named, such as tcp-80 or fwmark-7. Services that would share a name also get
// their address, so no name depends on the order of the source.
func NameServices(services []Service) {
	uses := make(map[string]int)
	for i := range services {
		uses[shortName(services[i].Key)]++
		uses[services[i].Name]++
	}
	for i := range services {
		s := &services[i]
		if s.Name != s.Key.String() {
			continue
		}
		s.Name = shortName(s.Key)
		if uses[s.Name] > 1 && s.Addr.IsValid() {
			s.Name += "-" + strings.ReplaceAll(s.Addr.String(), ":", "-")
		}
	}
}

func shortName(k ipvs.Key) string {
	switch {
	case k.FWMark == 0:
		return fmt.Sprintf("%s-%d", strings.ToLower(k.Protocol.String()), k.Port)
	case k.Family == ipvs.IPv6:
		return fmt.Sprintf("fwmark-%d-ipv6", k.FWMark)
	}
	return fmt.Sprintf("fwmark-%d", k.FWMark)
}
