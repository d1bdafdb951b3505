package configcheck

import (
	"os"

	"github.com/drover-lb/drover/internal/conf/distconf"
	"github.com/drover-lb/drover/internal/host/unixsocket"
)

// serviceUser is the user that the unit of the package runs the distributor as.
const serviceUser = "drover-distributor"

// socketWarnings returns a warning for each real server whose Unix socket the distributor cannot connect to.
func socketWarnings(f *distconf.File) (out []string) {
	account := unixsocket.Self()
	if os.Geteuid() == 0 {
		if a, err := unixsocket.Lookup(serviceUser); err == nil {
			account = a
		}
	}
	seen := make(map[string]bool)
	for i := range f.Pools {
		for j := range f.Pools[i].Servers {
			s := &f.Pools[i].Servers[j]
			if s.Socket == "" || seen[s.Socket] {
				continue
			}
			seen[s.Socket] = true
			if err := unixsocket.Check(s.Socket, account); err != nil {
				out = append(out, "real server "+s.Endpoint().String()+": "+err.Error())
			}
			if why := unixsocket.Private(s.Socket); why != "" {
				out = append(out, "real server "+s.Endpoint().String()+": "+why)
			}
		}
	}
	return out
}
