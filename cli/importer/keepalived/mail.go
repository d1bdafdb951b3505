package keepalived

import (
	"cmp"
	"fmt"
	"net"
	"net/mail"
	"slices"
	"strings"
	"time"

	"github.com/drover-lb/drover/api/spec"
	"github.com/drover-lb/drover/cli/importer"
	"github.com/drover-lb/drover/internal/quoting"
)

// mailSink returns the lines of director: notify for the mail that keepalived sends; nil if it sends none.
func (c *converter) mailSink(nodes []*Node) []string {
	server, list := c.globals.get("smtp_server"), c.globals.get("notification_email")
	events, to := c.mailEvents(nodes), recipients(c.globals)
	if server == nil || len(to) == 0 || len(events) == 0 {
		if n := cmp.Or(list, server); n != nil {
			n.mark(importer.Translated, "no mail is sent without a server, a recipient and an alert")
		}
		return nil
	}
	address, from := server.arg(0), "root@"+cmp.Or(c.options.ID, "localhost")
	if port := server.arg(1); port != "" {
		address = net.JoinHostPort(address, port)
	}
	if n := c.globals.get("notification_email_from"); n != nil {
		from = cmp.Or(n.mailbox(strings.Join(n.Words[1:], " ")), from)
	}
	keys := fmt.Sprintf("smtp_server: %s, email_from: %s, email_to: [%s]", quoting.YAML(address), quoting.YAML(from), commandList(to))
	if n := c.globals.get("smtp_helo_name"); n != nil {
		keys += ", helo_name: " + quoting.YAML(n.arg(0))
	}
	timeout := c.globals.get("smtp_connect_timeout").seconds(100*time.Millisecond, time.Minute, 30*time.Second)
	sink := fmt.Sprintf("{name: mail, events: [%s], timeout: %s, mail: {%s}}", commandList(events), timeout, keys)
	if _, err := spec.Parse("director.yaml", []byte("director: {notify: ["+sink+"]}\nvips: []\nservices: []\n")); err != nil {
		server.refuse("no mail is sent, because the settings would be invalid: %v", err)
		return nil
	}
	return []string{"  notify:", "    - " + sink}
}

// recipients returns the addresses of all notification_email blocks.
func recipients(globals *Node) (out []string) {
	for _, line := range globals.entries("notification_email") {
		words := line.Words
		if whole := strings.Join(words, " "); strings.Contains(whole, "<") {
			words = []string{whole}
		}
		for _, word := range words {
			out = append(out, line.mailbox(word))
		}
	}
	return slices.DeleteFunc(out, func(a string) bool { return a == "" })
}

// mailbox returns a mail address of a line without its display name; "" if it is invalid.
func (n *Node) mailbox(text string) string {
	a, err := mail.ParseAddress(text)
	if err != nil {
		n.refuse("expected a mail address such as ops@example.com")
		return ""
	}
	n.done()
	return a.Address
}

// mailEvents returns the kinds of events that cause mail. By default, keepalived only reports real servers.
func (c *converter) mailEvents(nodes []*Node) (events []string) {
	all := c.globals.get("smtp_alert")
	vrrp, checker := cmp.Or(c.globals.get("smtp_alert_vrrp"), all), cmp.Or(c.globals.get("smtp_alert_checker"), all)
	var instances, services, servers []*Node
	for _, n := range nodes {
		switch n.Words[0] {
		case "vrrp_instance", "vrrp_sync_group":
			instances = append(instances, n)
		case "virtual_server":
			services = append(services, n)
			servers = append(servers, slices.DeleteFunc(slices.Clone(n.Block), func(r *Node) bool { return r.Words[0] != "real_server" })...)
		}
	}
	if anyAlerts(instances, vrrp.on()) {
		events = append(events, "role")
		if c.globals.get("no_email_faults") == nil {
			events = append(events, "tracker")
		}
	}
	if anyAlerts(servers, checker == nil || checker.on()) || anyAlerts(services, checker.on()) {
		events = append(events, "health")
	}
	return events
}

// anyAlerts reports whether one of the blocks causes mail. A sink cannot exempt the others.
func anyAlerts(blocks []*Node, byDefault bool) (found bool) {
	var exempt []*Node
	for _, b := range blocks {
		if n := b.get("smtp_alert"); n != nil && !n.on() {
			exempt = append(exempt, n)
		} else if n != nil || byDefault {
			found = true
		}
	}
	if found {
		for _, n := range exempt {
			n.refuse("mail is sent for all events of a kind")
		}
	}
	return found
}
