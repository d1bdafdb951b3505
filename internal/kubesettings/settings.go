// Package kubesettings parses the file of drover-kubernetes. It is outside the module of that program, so that drover validate can use it.
package kubesettings

import (
	"net"
	"path/filepath"
	"strconv"

	"github.com/drover-lb/drover/conf"
)

// Config has the keys of the file.
type Config struct {
	Kubeconfig   string   `yaml:"kubeconfig"`
	APIServers   []string `yaml:"api_servers"` // HOST:PORT to connect to, instead of the server in the kubeconfig
	Director     string   `yaml:"director"`    // its socket
	Source       string   `yaml:"source"`
	Class        string   `yaml:"class"`
	Default      bool     `yaml:"default"` // also serve Services without a class
	NodeSelector string   `yaml:"node_selector"`
	HealthPort   int      `yaml:"health_port"` // of kube-proxy; 0 pings the nodes instead
}

type rawFile struct {
	Kubeconfig   conf.Value `yaml:"kubeconfig"`
	APIServers   conf.List  `yaml:"api_servers"`
	Director     conf.Value `yaml:"director"`
	Source       conf.Value `yaml:"source"`
	Class        conf.Value `yaml:"class"`
	Default      conf.Value `yaml:"default"`
	NodeSelector conf.Value `yaml:"node_selector"`
	HealthPort   conf.Value `yaml:"health_port"`
}

// Parse reads the content of the file at path. Relative paths in it refer to its directory. Errors are of type [conf.Errors].
func Parse(path string, content []byte) (*Config, error) {
	var raw rawFile
	r, err := conf.Parse(path, content, &raw)
	if err != nil {
		return nil, err
	}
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
	}
	for i, server := range raw.APIServers {
		host, port, _ := net.SplitHostPort(server.Text) // both are empty after an error
		if n, err := strconv.ParseUint(port, 10, 16); err != nil || n == 0 || host == "" {
			r.Errorf(server.Pos, "api_servers["+strconv.Itoa(i)+"]", "%q must be a host and a port, such as 10.0.0.11:6443", server.Text)
		}
		c.APIServers = append(c.APIServers, server.Text)
	}
	if err := r.Err(); err != nil {
		return nil, err
	}
	for _, file := range []*string{&c.Kubeconfig, &c.Director} {
		if !filepath.IsAbs(*file) {
			*file = filepath.Join(filepath.Dir(path), *file)
		}
	}
	return c, nil
}
