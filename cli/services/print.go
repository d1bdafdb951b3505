package services

import (
	"cmp"
	"fmt"
	"io"
	"strings"
	"time"

	"github.com/drover-lb/drover/api"
	"github.com/drover-lb/drover/api/healthcheck"
	"github.com/drover-lb/drover/cli/output"
	"github.com/drover-lb/drover/internal/admin"
)

// Print prints a line for each service and real server.
func Print(w io.Writer, list *api.Services, wide bool, p output.Paint, now time.Time) error {
	var t output.Table
	head := []string{"NAME", "ADDRESS", "SCHED", "STATE", "SINCE", "WEIGHT", "ACTIVE", "INACTIVE"}
	if wide {
		head = append(head, "PERSIST", "CONNS", "INPKTS", "OUTPKTS", "INBYTES", "OUTBYTES", "FORWARD", "POOL/NODE")
	}
	t.Row(append(head, "REMARK")...)
	counters := func(c api.Counts, x api.Traffic) []string {
		return []string{fmt.Sprint(c.Persistent), output.Short(x.Connections), output.Short(x.InPackets), output.Short(x.OutPackets), output.Short(x.InBytes), output.Short(x.OutBytes)}
	}
	for i := range list.Services {
		s := &list.Services[i]
		row := []string{s.Name, s.Service, s.Scheduler, p.State(s.State), "-", "-", fmt.Sprint(s.Counts.Active), fmt.Sprint(s.Counts.Inactive)}
		if wide {
			pools := cmp.Or(s.Pool, "-")
			for k := 1; k < len(s.Shares); k++ { // Pool is the first
				pools += "," + s.Shares[k].Pool
			}
			row = append(append(row, counters(s.Counts, s.Traffic)...), "-", pools)
		}
		remark := reasons(s.Reasons)
		if remark == "-" && ServedBy(s) != "" {
			remark = "served by " + ServedBy(s)
		}
		if len(s.Shares) > 0 {
			remark = strings.TrimSuffix(api.DescribeShares(s.Shares)+"; "+remark, "; -")
		}
		t.Row(append(row, remark)...)
		for j := range s.Servers {
			d := &s.Servers[j]
			since := "-"
			if d.Since != nil {
				since = output.Ago(now.Sub(*d.Since))
			}
			row := []string{"  " + d.Name, strings.TrimSuffix(d.Server, ":0"), "", p.State(stateOf(d)), since, fmt.Sprint(d.Weight),
				fmt.Sprint(d.Counts.Active), fmt.Sprint(d.Counts.Inactive)}
			if wide {
				row = append(append(row, counters(d.Counts, d.Traffic)...), d.Forward, cmp.Or(d.Node, "-"))
			}
			remark := reasons(d.Reasons)
			if remark == "-" {
				remark = lastCheck(d.LastCheck)
			}
			if a := d.Adaptive; a != nil && len(d.Reasons) == 0 {
				remark = fmt.Sprintf("load %.2f, %.0f%% of its weight", a.Load, a.Factor*100)
			}
			t.Row(append(row, remark)...)
		}
	}
	return t.Write(w)
}

// stateOf returns the word for the condition of a real server. Weight 0 only counts as a drain if somebody has requested one.
func stateOf(d *api.Server) string {
	if d.State != admin.In && api.ConditionOf(d) != api.Withdrawn {
		return api.Out
	}
	return d.State
}

// ServedBy lists the directors that serve a service; "" if none has a name.
func ServedBy(s *api.Service) string {
	if s.Announce == "" {
		return s.Active
	}
	var out []string
	for _, name := range s.Directors {
		if s.Behind[name] != "" {
			name += " (not preferred)"
		}
		out = append(out, name)
	}
	return strings.Join(out, ", ")
}

// reasons joins the texts of reasons.
func reasons(list []api.Reason) string {
	if len(list) == 0 {
		return "-"
	}
	texts := make([]string, len(list))
	for i, r := range list {
		texts[i] = r.Text
	}
	return strings.Join(texts, "; ")
}

// lastCheck describes the latest result of a real server's health checks, such as "HTTP 200 in 2ms"; "-" if there is none.
func lastCheck(x *healthcheck.LastCheck) string {
	if x == nil {
		return "-"
	}
	text := strings.TrimSpace(strings.ToUpper(x.Type) + " " + x.Reply)
	if x.Error != "" {
		text += " fails"
	} else if x.Reply != healthcheck.NoReply {
		text += " in " + time.Duration(x.Took*float64(time.Second)).Round(100*time.Microsecond).String()
	}
	if x.Failures > 0 {
		text += ", went down " + output.Times(x.Failures)
	}
	return text
}
