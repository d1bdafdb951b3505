package agentconf

import (
	"reflect"
	"testing"

	"github.com/drover-lb/drover/internal/conf"
)

func readTicketsText(in string) (*TicketsConfig, error) {
	var raw struct {
		Tickets conf.At[rawTickets] `yaml:"tickets"`
	}
	r, err := conf.Parse("f.yaml", []byte(in), &raw)
	if err != nil {
		return nil, err
	}
	c := readTickets(r, raw.Tickets)
	return c, r.Err()
}

func TestReadTickets(t *testing.T) {
	c, err := readTicketsText("tickets: {format: nginx, reload: [systemctl, reload, nginx]}")
	want := &TicketsConfig{Format: "nginx", Path: "/run/drover/tickets/nginx", Reload: []string{"systemctl", "reload", "nginx"},
		Timeout: DefaultReloadTimeout, Site: DefaultTicketSite}
	if err != nil || !reflect.DeepEqual(c, want) {
		t.Errorf("%+v, %v", c, err)
	}
	c, err = readTicketsText("tickets: {format: raw, path: /srv//keys, disk: true}")
	if err != nil {
		t.Fatal(err)
	}
	if c.Path != "/srv/keys" || !c.Disk || len(c.Reload) != 0 {
		t.Errorf("%+v, %v", c, err)
	}
	for in, want := range map[string]string{
		"{}":               "f.yaml:1:10: tickets: format: is required",
		"{format: lighty}": `f.yaml:1:19: tickets: format: "lighty" is not one of: nginx, haproxy, apache, raw`,
		"{format: apache}": "f.yaml:1:10: tickets: reload: is required, because apache does not watch the file: for example reload: " +
			"[systemctl, reload, apache2]",
		"{format: raw, path: keys}":  `f.yaml:1:30: tickets: path: "keys" is not an absolute file path`,
		"{format: raw, timeout: 1s}": "f.yaml:1:33: tickets: timeout: requires reload",
		"{format: nginx, reload: nginx -s reload}": `f.yaml:1:34: tickets: reload: "nginx -s reload" would be a single path with spaces: ` +
			`write the program and its arguments as a list, [nginx, -s, reload]`,
		"{format: raw, site: localhost}": `f.yaml:1:30: tickets: site: "localhost" is not a local address with a port, ` +
			`such as 127.0.0.1:443`,
		"{format: nginx, reload: a, timeout: 10m}": "f.yaml:1:46: tickets: timeout: 10m is out of range: must be between 100ms and 5m0s",
		"{format: nginx, reload: a, key: b}": `f.yaml:1:37: tickets: unknown field "key": ` +
			`expected one of: format, path, reload, timeout, disk, site, client_certificates`,
	} {
		if c, err := readTicketsText("tickets: " + in); err == nil || err.Error() != want || c != nil {
			t.Errorf("%s\n got %v\nwant %s", in, err, want)
		}
	}
}
