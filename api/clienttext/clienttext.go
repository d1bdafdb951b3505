// Package clienttext describes clients and bans in the words that commands and the web page share.
package clienttext

import (
	"fmt"
	"strings"
	"time"

	"github.com/drover-lb/drover/api"
	"github.com/drover-lb/drover/internal/conf/iprange"
)

// DescribeBan returns a ban whose Prefix is set, such as "192.0.2.0/24 is banned at all VIPs by root@lb1, until it is lifted".
func DescribeBan(b *api.Ban, now time.Time) string {
	text := iprange.Text(b.Prefix) + " is banned"
	if b.List != "" {
		text += " in the list " + b.List
	}
	if b.Service == "" {
		text += " at all VIPs"
	} else {
		text += " at service " + b.Service
	}
	text += " by " + b.By
	if b.Until.IsZero() {
		text += ", until it is lifted"
	} else {
		text += ", for another " + b.Until.Sub(now).Round(time.Second).String()
	}
	if b.Reason != "" {
		text += ": " + b.Reason
	}
	return text
}

// Explain describes a client.
func Explain(r *api.ClientReport, now time.Time) string {
	var b strings.Builder
	fmt.Fprintf(&b, "Client %s\n", r.Address)
	for i := range r.Servers {
		s := &r.Servers[i]
		fmt.Fprintf(&b, "  service %s: on real server %s (%s)\n", s.Service, s.Server, s.Address.Addr())
		fmt.Fprintf(&b, "    connections: %d open, %d half-open, %d closed recently\n", s.Open, s.HalfOpen, s.Closed)
		left := time.Duration(s.SecondsLeft) * time.Second
		if s.Persistent {
			fmt.Fprintf(&b, "    by persistence, which has %s left; that is extended while the client has connections\n", left)
		} else {
			fmt.Fprintf(&b, "    selected by the scheduler %s; without packets, the last entry has %s left\n", s.Scheduler, left)
		}
	}
	if len(r.Servers) == 0 {
		b.WriteString("  has no connection, and no persistent server\n")
	}
	for _, x := range r.Refusals {
		if x.Denied.IsValid() {
			fmt.Fprintf(&b, "  service %s refuses it: its deny list has %s\n", x.Service, iprange.Text(x.Denied))
		} else {
			fmt.Fprintf(&b, "  service %s refuses it: it is not in the allow list\n", x.Service)
		}
	}
	for i := range r.Bans {
		fmt.Fprintf(&b, "  %s\n", DescribeBan(&r.Bans[i], now))
	}
	switch {
	case r.NeverBanned:
		b.WriteString("  is in never_ban, so no ban applies to it\n")
	case len(r.Refusals)+len(r.Bans) == 0:
		b.WriteString("  no list or ban refuses it\n")
	}
	if r.Sampled {
		b.WriteString("The connection table is too large to read in time, so connections may be missing.\n")
	}
	return b.String()
}
