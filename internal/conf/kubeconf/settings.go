// Package kubeconf parses the file of drover-kubernetes. It is outside the module of that program, so that drover validate can use it.
package kubeconf

import (
	"net"
	"net/netip"
	"path/filepath"
	"slices"
	"strconv"

	"github.com/drover-lb/drover/internal/conf"
	"github.com/drover-lb/drover/internal/conf/iprange"
)

// Config has the values of the file. The program has a copy of this type with the keys.
type Config struct {
	Kubeconfig   string
	APIServers   []string
	Director     string
	Listen       string
	Ranges       []Range
	Source       string
	Class        string
	Default      bool
	NodeSelector string
	HealthPort   int
}

// Range is a part of the addresses of the source that Services can ask for by its name.
type Range struct {
	Name       string
	Addresses  []netip.Prefix
	AutoAssign bool // Services get its addresses without asking
}

// maxRanges limits the named ranges, and the entries of each.
const maxRanges = 64

type rawRange struct {
	Name       conf.Value `yaml:"name"`
	Addresses  conf.List  `yaml:"addresses"`
	AutoAssign conf.Value `yaml:"auto_assign"`

	Empty conf.EmptyKeys `yaml:"-"`
}

type rawFile struct {
	Kubeconfig   conf.Value                   `yaml:"kubeconfig"`
	APIServers   conf.List                    `yaml:"api_servers"`
	Director     conf.Value                   `yaml:"director"`
	Source       conf.Value                   `yaml:"source"`
	Class        conf.Value                   `yaml:"class"`
	Default      conf.Value                   `yaml:"default"`
	NodeSelector conf.Value                   `yaml:"node_selector"`
	HealthPort   conf.Value                   `yaml:"health_port"`
	Listen       conf.Value                   `yaml:"listen"`
	Ranges       conf.At[[]conf.At[rawRange]] `yaml:"ranges"`

	Empty conf.EmptyKeys `yaml:"-"`
}

// Parse reads the content of the file at path. Relative paths in it refer to its directory. Errors are of type [conf.Errors].
func Parse(path string, content []byte) (*Config, error) {
	var raw rawFile
	r, err := conf.Parse(path, content, &raw)
	if err != nil {
		return nil, err
	}
	return read(path, r, &raw)
}

// Check is like [Parse], and also rejects restrictions that would not apply.
func Check(path string, content []byte) error {
	var raw rawFile
	r, err := conf.Parse(path, content, &raw)
	if err != nil {
		return err
	}
	if _, err := read(path, r, &raw); err != nil {
		return err
	}
	return r.Restrictions().Refusal()
}

func read(path string, r *conf.Reader, raw *rawFile) (*Config, error) {
	r.RejectEmpty(raw.Empty, "node_selector")
	text := func(v conf.Value, key, def string) string {
		if v.Set && v.Text == "" {
			r.Errorf(v.Pos, key, "is empty: omit it for the default, %s", def)
		}
		return r.String(v, def)
	}
	c := &Config{
		Kubeconfig:   text(raw.Kubeconfig, "kubeconfig", "/etc/drover/kubeconfig"),
		Director:     text(raw.Director, "director", "/run/drover/director.sock"),
		Source:       text(raw.Source, "source", "k8s"),
		Class:        text(raw.Class, "class", "drover-lb.github.io/direct"),
		Default:      r.Bool(raw.Default, "default", false),
		NodeSelector: raw.NodeSelector.Text,
		HealthPort:   int(r.Int(raw.HealthPort, "health_port", 0, 65535, 10256)),
		Listen:       raw.Listen.Text,
		Ranges:       readRanges(r, raw),
	}
	if _, ok := splitAddress(c.Listen); c.Listen != "" && !ok {
		r.Errorf(raw.Listen.Pos, "listen", "%q must be an address and a port, such as 127.0.0.1:9181", c.Listen)
	}
	for i, server := range raw.APIServers {
		if host, ok := splitAddress(server.Text); !ok || host == "" {
			r.Errorf(server.Pos, "api_servers["+strconv.Itoa(i)+"]", "%q must be a host and a port, such as 10.0.0.11:6443", server.Text)
		}
		c.APIServers = append(c.APIServers, server.Text)
	}
	if err := r.Err(); err != nil {
		return nil, err
	}
	dir, err := filepath.Abs(filepath.Dir(path))
	if err != nil {
		return nil, err
	}
	for _, file := range []*string{&c.Kubeconfig, &c.Director} {
		if !filepath.IsAbs(*file) {
			*file = filepath.Join(dir, *file)
		}
	}
	return c, nil
}

// splitAddress returns the host of HOST:PORT, and whether the port is valid.
func splitAddress(text string) (host string, ok bool) {
	host, port, _ := net.SplitHostPort(text) // both are empty after an error
	n, err := strconv.ParseUint(port, 10, 16)
	return host, err == nil && n != 0
}

func readRanges(r *conf.Reader, raw *rawFile) (out []Range) {
	if n := len(raw.Ranges.V); n > maxRanges {
		r.Errorf(raw.Ranges.Pos, "ranges", "%d are too many: must be at most %d", n, maxRanges)
		return nil
	}
	for i, entry := range raw.Ranges.V {
		r, v := r.In("ranges[%d]", i), &entry.V
		if r.Required(v.Name, "name", entry.Pos) && slices.ContainsFunc(out, func(x Range) bool { return x.Name == v.Name.Text }) {
			r.Errorf(v.Name.Pos, "name", "%q is the name of an earlier range", v.Name.Text)
		}
		if n := len(v.Addresses); n == 0 || n > maxRanges {
			r.Errorf(entry.Pos, "addresses", "must be a list of 1 to %d addresses or ranges, such as [192.0.2.10-192.0.2.20]", maxRanges)
		}
		empty := r.RejectEmpty(v.Empty, "auto_assign")
		out = append(out, Range{v.Name.Text, readAddresses(r, v.Addresses), r.Bool(v.AutoAssign, "auto_assign", !empty)})
	}
	return out
}

func readAddresses(r *conf.Reader, list conf.List) (out []netip.Prefix) {
	for _, v := range list {
		prefixes, err := iprange.Parse(v.Text)
		if err != nil {
			r.Errorf(v.Pos, "addresses", "%v", err)
		}
		out = append(out, prefixes...)
	}
	return out
}
