package status

import (
	"fmt"
	"io"

	"github.com/drover-lb/drover/api"
)

// printShortcuts prints the share of packets that take the shortcut on each director that has packets, and the reasons why others do not.
func printShortcuts(w io.Writer, list []api.Shortcut) {
	if len(list) == 0 {
		return
	}
	_, _ = fmt.Fprintln(w)
	idle := true
	for _, s := range list {
		if s.Percent != nil {
			_, _ = fmt.Fprintf(w, "shortcut on %s: %d%% of the packets in the last minute\n", s.Node, *s.Percent)
		}
		if unexplained := s.Percent != nil && *s.Percent == 0; unexplained && len(s.Obstacles) == 0 {
			_, _ = fmt.Fprintln(w, "  director.shortcut in \"man drover-director.yaml\" lists the traffic that takes the usual path")
		}
		for _, why := range s.Obstacles {
			_, _ = fmt.Fprintf(w, "shortcut on %s: packets take the usual path: %s\n", s.Node, why)
		}
		idle = idle && s.Percent == nil && len(s.Obstacles) == 0
	}
	if idle {
		_, _ = fmt.Fprintln(w, "shortcut: no packets in the last minute")
	}
}
