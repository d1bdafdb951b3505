package agentconf

import (
	"net/netip"
	"path/filepath"
	"strings"
	"time"

	"github.com/drover-lb/drover/cluster/tickets"
	"github.com/drover-lb/drover/internal/conf"
)

// Limits and defaults.
const (
	minReloadTimeout, maxReloadTimeout = 100 * time.Millisecond, 5 * time.Minute
	DefaultReloadTimeout               = 30 * time.Second
	DefaultTicketDir                   = "/run/drover/tickets" // the file is named after the format
)

// TicketsConfig configures the web server that reads the keys.
type TicketsConfig struct {
	Format  tickets.Format
	Path    string        // absolute
	Reload  []string      // program and arguments that make the server read the keys; empty if it watches the file
	Timeout time.Duration // of Reload, 100 ms .. 5 min, default 30 s
	Disk    bool          // allow a Path on a disk
	Site    string        // HOST:PORT at which the server is checked before it receives keys
	Clients bool          // the server may request client certificates
}

// rawTickets is the mapping `tickets` of a configuration file.
type rawTickets struct {
	Format  conf.Value `yaml:"format"`
	Path    conf.Value `yaml:"path"`
	Reload  conf.List  `yaml:"reload"`
	Timeout conf.Value `yaml:"timeout"`
	Disk    conf.Value `yaml:"disk"`
	Site    conf.Value `yaml:"site"`
	Clients conf.Value `yaml:"client_certificates"`
}

// readTickets validates the mapping. It returns nil if the mapping is missing or invalid.
func readTickets(r *conf.Reader, raw conf.At[rawTickets]) *TicketsConfig {
	if !raw.Set {
		return nil
	}
	w := &raw.V
	r = r.In("tickets")
	c := &TicketsConfig{
		Timeout: r.Duration(w.Timeout, "timeout", minReloadTimeout, maxReloadTimeout, DefaultReloadTimeout),
		Disk:    r.Bool(w.Disk, "disk", false),
		Reload:  w.Reload.Texts(),
		Site:    strings.Clone(r.String(w.Site, DefaultTicketSite)),
		Clients: r.Bool(w.Clients, "client_certificates", false),
	}
	if r.Required(w.Format, "format", raw.Pos) {
		c.Format = conf.OneOf(r, w.Format, "format", "", tickets.Formats...)
	}
	c.Path = strings.Clone(r.String(w.Path, filepath.Join(DefaultTicketDir, string(c.Format))))
	if !strings.HasPrefix(c.Path, "/") || strings.HasSuffix(c.Path, "/") {
		r.Errorf(w.Path.Pos, "path", "%q is not an absolute file path", c.Path)
	}
	c.Path = filepath.Clean(c.Path)
	if at, err := netip.ParseAddrPort(c.Site); err != nil || at.Port() == 0 {
		r.Errorf(w.Site.Pos, "site", "%q is not a local address with a port, such as %s", c.Site, DefaultTicketSite)
	}
	switch {
	case len(w.Reload) > 0:
		if r.Program(w.Reload, "reload") && c.Reload[0] == "" {
			r.Errorf(w.Reload[0].Pos, "reload", "must start with a program")
		}
	case c.Format != tickets.Raw && c.Format != "":
		r.Errorf(raw.Pos, "reload", "is required, because %s does not watch the file: for example reload: [systemctl, reload, %s]", c.Format, unit(c.Format))
	case w.Timeout.Set:
		r.Errorf(w.Timeout.Pos, "timeout", "requires reload")
	}
	if r.Failed() {
		return nil
	}
	return c
}

// unit returns the name of the server's systemd unit in Debian.
func unit(f tickets.Format) string {
	if f == tickets.Apache {
		return "apache2"
	}
	return string(f)
}

// DefaultTicketSite is the default address of this host's web server.
const DefaultTicketSite = "127.0.0.1:443"
