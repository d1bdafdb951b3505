package main

import (
	"errors"
	"fmt"
	"io"
	"os"
	"strings"
	"text/tabwriter"
)

// noise is how far a ratio may exceed its target.
const noise = 1.03

// dropped is the traffic of banned clients.
const dropped = "acks-dropped"

// result is the measurement of one kind of traffic.
type result struct {
	traffic                      string
	instructions                 int // for a packet, from driver to driver and in the sync daemon
	sent, arrived, moved, frames int // see [tally]
}

const resultFormat = "%s instructions=%d sent=%d arrived=%d moved=%d frames=%d"

func (r result) String() string {
	return fmt.Sprintf(resultFormat, r.traffic, r.instructions, r.sent, r.arrived, r.moved, r.frames)
}

// check returns an error unless the packets were forwarded correctly, or dropped.
func (r result) check() error {
	want := r.sent
	if r.traffic == dropped {
		want = 0
	}
	switch {
	case r.sent == 0:
		return errors.New("it was not measured")
	case r.instructions <= 0:
		return fmt.Errorf("%d instructions are impossible", r.instructions)
	case r.arrived != want || r.moved > 0:
		return fmt.Errorf("%d of %d packets have arrived, %d of them at another server than before", r.arrived, r.sent, r.moved)
	case r.traffic == "uploads" && 2*r.frames > r.sent:
		return errors.New("the kernel has not merged the segments")
	}
	return nil
}

// subjects are the settings of Drover that init knows, in the order of [row.targets].
var subjects = [2]string{"drover", "shortcut"}

// row is a line of the report.
type row struct {
	title, traffic string
	targets        [2]float64
	// against is the traffic of the same subject by which the instructions are divided; "" for the same traffic with keepalived.
	against string
}

var rows = []row{
	{"HTTPS site, 500,000 flows", "https", [2]float64{1.16, 0.6}, ""},
	{"video site, 500,000 flows", "video", [2]float64{1.16, 0.55}, ""},
	{"evenly paced site, 250,000 flows", "paced", [2]float64{1.16, 0.55}, ""},
	{"WebSocket site, 3,000 flows", "websocket", [2]float64{1.23, 1.1}, ""},
	{"ACKs of 200 connections", "acks", [2]float64{1.16, 0.45}, ""},
	{"the same, IPv6", "acks-ipv6", [2]float64{1.28, 0.55}, ""},
	{"5,000 TCP connections with 10 packets a second", "many-tcp", [2]float64{1.3, 0.7}, ""},
	{"5,000 UDP flows with 10 packets a second", "many-udp", [2]float64{1.3, 0.7}, ""},
	{"uploads in full segments, with GRO", "uploads", [2]float64{1.3, 0.9}, ""},
	{"connections of 10 packets", "short", [2]float64{1.2, 0.73}, ""},
	{"SYN flood", "syns", [2]float64{1.12, 1.1}, ""},
	{"UDP with one_packet", "one-packet", [2]float64{1.2, 1.17}, ""},
	{"1,000 connections with a packet in 12 s", "quiet", [2]float64{1.5, 1.55}, ""},
	{"ACKs with 100,000 bans; keepalived has none", "acks-allowed", [2]float64{1.31, 0.6}, ""},
	{"ACKs that one of them drops; keepalived has an nftables set", dropped, [2]float64{0.5, 0.5}, ""},
	{"ACKs beside an IPv6 VIP, against those without", "acks-dual-stack", [2]float64{1.07, 1.16}, "acks"},
}

// results has the measurements by subject and traffic.
type results map[[2]string]result

func reportFiles(w io.Writer, paths []string) error {
	all := make(results)
	for _, path := range paths {
		log, err := os.ReadFile(path)
		if err != nil {
			return err
		}
		all.read(string(log))
	}
	return all.report(w, rows)
}

// read adds the results in the output of a guest.
func (all results) read(log string) {
	for line := range strings.Lines(log) {
		var subject string
		var r result
		_, err := fmt.Sscanf(line, "RESULT %s "+resultFormat, &subject, &r.traffic, &r.instructions, &r.sent, &r.arrived, &r.moved, &r.frames)
		if err == nil {
			all[[2]string{subject, r.traffic}] = r
		}
	}
}

// report prints a table, and returns an error for each wrong result and missed target.
func (all results) report(w io.Writer, rows []row) error {
	var errs []error
	instructions := func(subject, traffic string) float64 {
		r := all[[2]string{subject, traffic}]
		if err := r.check(); err != nil {
			errs = append(errs, fmt.Errorf("%s, %s: %w", subject, traffic, err))
		}
		return float64(r.instructions)
	}
	t := tabwriter.NewWriter(w, 0, 0, 2, ' ', 0)
	_, _ = fmt.Fprintln(t, "INSTRUCTIONS FOR A PACKET\tKEEPALIVED\tDROVER\tTARGET\tWITH THE SHORTCUT\tTARGET")
	for _, row := range rows {
		peer := instructions("keepalived", row.traffic)
		_, _ = fmt.Fprintf(t, "%s\t%.0f", row.title, peer)
		for i, subject := range subjects {
			base := peer
			if row.against != "" {
				base = instructions(subject, row.against)
			}
			ratio := instructions(subject, row.traffic) / base
			_, _ = fmt.Fprintf(t, "\t%.2f\t%.2f", ratio, row.targets[i])
			if ratio > row.targets[i]*noise {
				errs = append(errs, fmt.Errorf("%s, %s: the ratio %.2f misses the target of %.2f", subject, row.traffic, ratio, row.targets[i]))
			}
		}
		_, _ = fmt.Fprintln(t)
	}
	return errors.Join(append(errs, t.Flush())...)
}
