package doctor

import (
	"fmt"
	"strconv"
	"strings"
)

func unsynchronisedClock(f *Facts) []Finding {
	if f.Clock == nil || f.Clock.Synchronised {
		return nil
	}
	command := "apt-get install systemd-timesyncd"
	if f.Clock.Program != "" {
		command = "systemctl enable --now " + f.Clock.Program
	}
	return []Finding{{What: "the clock of this host is not synchronized",
		Breaks:  "events and changes get wrong times, and certificates and TLS session ticket keys expire at the wrong time",
		Command: command}}
}

func notEnabledAtBoot(f *Facts) (out []Finding) {
	for _, d := range f.Daemons {
		if d.PID != 0 && d.NotAtBoot {
			out = append(out, Finding{What: d.Program() + " runs, but is not enabled at boot", Breaks: "it will not run after the next reboot", Command: "systemctl enable " + d.Program()})
		}
	}
	return out
}

const (
	tracked    = "net.netfilter.nf_conntrack_count"
	mayTracked = "net.netfilter.nf_conntrack_max"
)

// fullConntrack checks how full the connection tracking table is.
func fullConntrack(f *Facts) []Finding {
	have, _ := strconv.Atoi(f.Settings[tracked]) // 0 without connection tracking
	most, _ := strconv.Atoi(f.Settings[mayTracked])
	if most == 0 || have < most/10*9 {
		return nil
	}
	return []Finding{{What: fmt.Sprintf("connection tracking has %d of at most %d connections", have, most), Breaks: "when it is full, new connections are dropped",
		repair: setSysctl{mayTracked, strconv.Itoa(2 * most)}}}
}

// minOpenFiles is the recommended limit of open files: each client needs one, and another one during a request.
const minOpenFiles = 65536

func lowFileLimit(f *Facts) []Finding {
	d := f.daemon(Distributor)
	if d == nil || d.Files == 0 || d.Files >= minOpenFiles {
		return nil
	}
	return []Finding{{What: fmt.Sprintf("%s can open at most %d files", d.Program(), d.Files), Breaks: fmt.Sprintf("it serves about %d clients at a time, and others wait", d.Files/2),
		Command: fmt.Sprintf("prlimit --pid %d --nofile=1048576:1048576  # and LimitNOFILE=1048576 in its unit", d.PID)}}
}

const portRange = "net.ipv4.ip_local_port_range"

// fewSourcePorts checks the number of local ports that are available for connections to real servers.
func fewSourcePorts(f *Facts) []Finding {
	fields := strings.Fields(f.Settings[portRange])
	if f.Distributor == nil || len(fields) != 2 {
		return nil
	}
	first, _ := strconv.Atoi(fields[0])
	last, _ := strconv.Atoi(fields[1])
	const few = 10000
	if n := last - first + 1; n < few {
		return []Finding{{What: fmt.Sprintf("%s is %d %d, which is %d ports", portRange, first, last, n), Breaks: "only that many connections to one real server are possible at a time, and further requests get 502", repair: setSysctl{portRange, "32768 60999"}}}
	}
	return nil
}
