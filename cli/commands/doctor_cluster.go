package commands

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net/netip"
	"strings"
	"time"

	"github.com/urfave/cli/v2"
	"golang.org/x/sync/errgroup"

	"github.com/drover-lb/drover/api"
	"github.com/drover-lb/drover/api/doctor"
	"github.com/drover-lb/drover/cli/output"
	"github.com/drover-lb/drover/internal/cmdline"
	"github.com/drover-lb/drover/internal/phrase"
)

const (
	// maxExaminations limits the hosts that are examined at a time.
	maxExaminations = 16
	// examinationTimeout limits the request for one host. Directors respond before it ends.
	examinationTimeout = 30 * time.Second
)

// examinedHost is a host in the output of drover doctor --cluster.
type examinedHost struct {
	Node    string `json:"node"`
	Address string `json:"address"`
	doctor.Examination
	Error string `json:"error,omitempty"` // why it was not examined
}

// examineCluster implements drover doctor --cluster.
func examineCluster(ctx context.Context, c *cli.Context, d *api.Client) error {
	if c.Bool("fix") || c.IsSet("role") || c.IsSet("config") {
		return cmdline.UsageErrorf(c, "--cluster excludes --fix, --role and --config: use them on the host itself")
	}
	about, err := api.GetDaemon.Call(ctx, d)
	if err != nil {
		return err
	}
	if !about.Supports(doctor.ExamineHost.ID) {
		return errors.New("doctor: --cluster needs a director: connect to one with --director, or run drover doctor on each host")
	}
	cluster, err := api.GetCluster.Call(ctx, d, api.WithoutTables)
	if err != nil {
		return err
	}
	hosts := hostsToExamine(cluster.Members)
	var all errgroup.Group
	all.SetLimit(maxExaminations)
	for i := range hosts {
		if hosts[i].Error == "" {
			all.Go(func() error {
				hosts[i].examine(c, d)
				return nil
			})
		}
	}
	return cmp.Or(all.Wait(), printHosts(c, hosts))
}

func (h *examinedHost) examine(c *cli.Context, d *api.Client) {
	ctx, cancel := cmdline.ContextWithTimeout(c, examinationTimeout)
	defer cancel()
	out, err := doctor.ExamineHost.Call(ctx, d, api.With("node", h.Node))
	if err != nil {
		h.Error = phrase.Cause(err)
		return
	}
	h.Examination = *out
}

// hostsToExamine returns one node for each address: a live director or agent, if there is one. Nodes without a vote that were stopped may
// be retired, and do not count.
func hostsToExamine(members []api.Member) (out []examinedHost) {
	index := make(map[string]int) // in out, by address
	for i := range members {
		m := &members[i]
		h := examinedHost{Node: m.Name, Address: m.Address, Examination: doctor.Examination{Findings: []doctor.Finding{}}}
		if at, err := netip.ParseAddrPort(m.Address); err == nil {
			h.Address = at.Addr().String()
		}
		switch {
		case m.State == "left" && !m.Voter:
			continue
		case m.State != "alive":
			h.Error = m.Absence()
		case m.Distributor != nil:
			h.Error = "it has only a distributor, which lacks the privileges"
		}
		if j, known := index[h.Address]; !known {
			index[h.Address], out = len(out), append(out, h)
		} else if out[j].Error != "" && h.Error == "" {
			out[j] = h
		}
	}
	return out
}

// printHosts prints the findings of all hosts, and returns the exit status.
func printHosts(c *cli.Context, hosts []examinedHost) (err error) {
	var findings, missed strings.Builder
	for i := range hosts {
		h := &hosts[i]
		for _, x := range h.Findings {
			line := doctor.Finding{ID: output.PaintFor(c).With("31", x.ID), What: x.What, Breaks: x.Breaks, Host: cmp.Or(x.Host, h.Node),
				Command: x.Command}
			findings.WriteString(findingText(h.Node+": ", &line, output.SizeOf(c.App.Writer).Columns))
		}
		for _, text := range h.Missed {
			fmt.Fprintf(&missed, "drover: %s: could not check %s\n", h.Node, text)
		}
		if h.Error != "" {
			fmt.Fprintf(&missed, "drover: could not examine %s (%s): %s; run drover doctor there\n", h.Node, h.Address, h.Error)
		}
	}
	if c.Bool("json") || wantsJSON(c) {
		err = output.PrintJSON(c.App.Writer, map[string]any{"hosts": hosts})
	} else {
		_, err = io.WriteString(c.App.Writer, findings.String())
	}
	_ = output.WriteWrapped(c.App.ErrWriter, missed.String())
	if err == nil && findings.Len()+missed.Len() > 0 {
		return cli.Exit("", 1)
	}
	return err
}
