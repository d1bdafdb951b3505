// Package config reads the file of drover-kubernetes.
package config

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net"
	"os"
	"path/filepath"
	"strconv"

	"go.yaml.in/yaml/v3"
)

// DefaultPath is the only file that may be missing, because every key has a default.
const DefaultPath = "/etc/drover/kubernetes.yaml"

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

// Load reads a file. Relative paths in it refer to its directory.
func Load(path string) (*Config, error) {
	text, err := os.ReadFile(path)
	if err != nil && (path != DefaultPath || !errors.Is(err, fs.ErrNotExist)) {
		return nil, err
	}
	c := &Config{Kubeconfig: "/etc/drover/kubeconfig", Director: "/run/drover/director.sock", Source: "k8s",
		Class: "drover-lb.github.io/direct", HealthPort: 10256}
	decoder := yaml.NewDecoder(bytes.NewReader(text))
	decoder.KnownFields(true)
	if err := decoder.Decode(c); err != nil && !errors.Is(err, io.EOF) {
		return nil, fmt.Errorf("%s: %w\nman drover-kubernetes lists the keys", path, err)
	}
	if err := decoder.Decode(new(any)); !errors.Is(err, io.EOF) {
		return nil, fmt.Errorf("%s: expected one YAML document, found more", path)
	}
	if err := c.validate(); err != nil {
		return nil, fmt.Errorf("%s: %w", path, err)
	}
	for _, file := range []*string{&c.Kubeconfig, &c.Director} {
		if !filepath.IsAbs(*file) {
			*file = filepath.Join(filepath.Dir(path), *file)
		}
	}
	return c, nil
}

func (c *Config) validate() error {
	var errs []error
	for _, x := range [][2]string{{"kubeconfig", c.Kubeconfig}, {"director", c.Director}, {"source", c.Source}, {"class", c.Class}} {
		if x[1] == "" {
			errs = append(errs, fmt.Errorf("%s is empty: omit it for the default", x[0]))
		}
	}
	if c.HealthPort < 0 || c.HealthPort > 65535 {
		errs = append(errs, fmt.Errorf("health_port (%d) must be between 1 and 65535, or 0 to ping the nodes", c.HealthPort))
	}
	for i, server := range c.APIServers {
		host, port, _ := net.SplitHostPort(server) // both are empty after an error
		if n, err := strconv.ParseUint(port, 10, 16); err != nil || n == 0 || host == "" {
			errs = append(errs, fmt.Errorf("api_servers[%d] (%q) must be a host and a port, such as 10.0.0.11:6443", i, server))
		}
	}
	return errors.Join(errs...)
}
