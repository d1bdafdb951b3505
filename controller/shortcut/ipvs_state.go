package shortcut

import (
	"context"
	"fmt"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/drover-lb/drover/controller/plan"
	"github.com/drover-lb/drover/controller/shortcut/counters"
	"github.com/drover-lb/drover/ipvs"
)

// listInterval is the time between two listings of the services. It applies once more for each largeTable of them.
const listInterval = 2 * time.Second

// ipvsState has the services and the settings of IPVS, which another program may change. The kernel reports no such changes.
type ipvsState struct {
	services map[ipvs.Key]*ipvs.Service
	settings kernelSettings
	share    shareMeter
	recent   split

	listedFor []service
	due       time.Time // of the next listing
}

// read lists the services if that is due. It always reads the setting that concerns the firewall.
func (k *ipvsState) read(ctx context.Context, table Table, c *counters.Counters, in *snapshot) error {
	k.settings.tracked = isSet("conntrack")
	if time.Now().Before(k.due) && slices.Equal(in.services, k.listedFor) {
		return nil
	}
	listing := c.BeginListing()
	listed, err := table.ListServices(ctx)
	if err != nil {
		return fmt.Errorf("failed to read the IPVS table: %w", err)
	}
	if err := k.settings.read(ctx, table); err != nil {
		return err
	}
	listed = slices.DeleteFunc(listed, func(s ipvs.ServiceEntry) bool { return plan.Private(s.Key, in.file.Director.CheckMark) })
	k.services = make(map[ipvs.Key]*ipvs.Service, len(listed))
	counted := make(map[ipvs.Key]split, len(listed))
	for i := range listed {
		s := &listed[i]
		k.services[s.Key], counted[s.Key] = &s.Service, split{s.Stats.InPackets, c.Packets(s.Key)}
	}
	k.recent = k.share.add(time.Now(), counted)
	listing.Add(listed) // detects counters that another program has reset
	k.listedFor, k.due = in.services, time.Now().Add(listInterval*time.Duration(1+len(listed)/largeTable))
	return nil
}

// permitted returns the services that this state permits.
func (k *ipvsState) permitted(services []service) (out []service, obstacles []string) {
	out = make([]service, 0, len(services))
	for _, s := range services {
		protocol, current := ipvs.Protocol(s.protocol), k.services[s.Key]
		switch why := k.settings.obstacle(protocol); {
		case current == nil || schedulesEachPacket(current, protocol):
		case why == "":
			out = append(out, s)
		default:
			obstacles = appendNew(obstacles, why)
		}
	}
	return out, obstacles
}

// read reads all settings except tracked.
func (k *kernelSettings) read(ctx context.Context, table Table) error {
	timeouts, err := table.Timeouts(ctx)
	if err != nil {
		return fmt.Errorf("failed to read the timeouts: %w", err)
	}
	daemons, err := table.Daemons(ctx)
	if err != nil {
		return fmt.Errorf("failed to list the sync daemons: %w", err)
	}
	sends := slices.ContainsFunc(daemons, func(d ipvs.Daemon) bool { return d.Role == ipvs.Master })
	// See ip_vs_sync_conn_needed() in net/netfilter/ipvs/ip_vs_sync.c.
	k.syncByPackets = sends && (!isSet("sync_refresh_period") || isSet("sync_threshold"))
	k.timeouts, k.dropsEntries = timeouts, isSet("drop_entry")
	return nil
}

// isSet reports whether the last number in a setting of IPVS is other than 0.
func isSet(name string) bool {
	b, _ := os.ReadFile("/proc/sys/net/ipv4/vs/" + name)
	fields := strings.Fields(string(b))
	return len(fields) > 0 && fields[len(fields)-1] != "0"
}
