package shortcut

import (
	"slices"

	"github.com/drover-lb/drover/api/spec"
	"github.com/drover-lb/drover/internal/host/firewall/bypass"
)

// firewall finds the services whose packets may bypass the firewall.
type firewall struct {
	watcher bypass.Watcher

	// The argument and the results of the last examination.
	examined, passed []service
	obstacles        []string
}

// permitted returns the services for which no rule must see each packet.
func (f *firewall) permitted(services []service, file *spec.File) (_ []service, obstacles []string) {
	if file.Director.ShortcutAlways || len(services) == 0 {
		f.watcher.Close()
		return services, nil
	}
	if f.watcher.Update() || !slices.Equal(services, f.examined) {
		f.examined, f.obstacles = services, nil
		f.passed = slices.DeleteFunc(slices.Clone(services), f.obstructs)
	}
	return f.passed, f.obstacles
}

// obstructs reports whether a rule must see each packet of a service, and records it.
func (f *firewall) obstructs(s service) bool {
	for _, ports := range s.ports() {
		why := f.watcher.Obstacle(bypass.Flow{To: s.vip, Protocol: s.protocol, FirstPort: ports.First, LastPort: ports.Last})
		if why != "" {
			f.obstacles = appendNew(f.obstacles, why)
			return true
		}
	}
	return false
}
