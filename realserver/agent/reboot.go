package agent

import (
	"context"
	"log/slog"
	"os"
	"os/exec"
	"slices"
	"strings"
	"time"

	"github.com/drover-lb/drover/api/agentconf"
	"github.com/drover-lb/drover/cluster"
	"github.com/drover-lb/drover/cluster/gossip"
	"github.com/drover-lb/drover/realserver"
)

// systemctlTimeout limits the delay of a drain if systemd does not respond.
const systemctlTimeout = 3 * time.Second

// rebootTargets are the units of systemd after which a host starts again.
var rebootTargets = []string{"reboot.target", "kexec.target", "soft-reboot.target"}

// announceAndDrain drains this host, after it has announced a reboot that is in progress. m is nil without a cluster.
func (m *member) announceAndDrain(ctx context.Context, cfg *agentconf.Config, a *realserver.Agent, log *slog.Logger) {
	if m != nil {
		announceReboot(ctx, m.node, log)
		m.drain(ctx, cfg, a.VIPs())
	}
}

// announceReboot notifies the directors if this host is rebooting, so that they page if it does not return.
func announceReboot(ctx context.Context, node *cluster.Node, log *slog.Logger) {
	if _, err := os.Stat("/run/systemd/system"); err != nil { // as in sd_booted(3)
		return
	}
	ctx, cancel := context.WithTimeout(ctx, systemctlTimeout)
	defer cancel()
	list := exec.CommandContext(ctx, "systemctl", "list-jobs", "--no-legend", "--full", "--no-pager")
	list.Env = []string{"SYSTEMD_COLORS=0"} // with NOTIFY_SOCKET, it would report its exit to the service manager
	jobs, err := list.Output()
	if err == nil && startsReboot(string(jobs)) {
		log.Info("this host is rebooting")
		err = gossip.RebootRecord.Publish(node, true)
	}
	if err != nil {
		log.Warn("failed to determine whether this host is rebooting; directors will not expect it back", "error", err)
	}
}

// startsReboot reports whether the output of systemctl list-jobs has a reboot. Its columns are the ID, unit, type and state of a job.
func startsReboot(jobs string) bool {
	for line := range strings.Lines(jobs) {
		if fields := strings.Fields(line); len(fields) > 2 && slices.Contains(rebootTargets, fields[1]) && fields[2] == "start" {
			return true
		}
	}
	return false
}
