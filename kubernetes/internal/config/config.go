// Package config reads the file of drover-kubernetes.
package config

import (
	"errors"
	"io/fs"

	"github.com/drover-lb/drover/internal/conf/kubeconf"
	"github.com/drover-lb/drover/internal/textfile"
)

// DefaultPath is the only file that may be missing, because every key has a default.
const DefaultPath = "/etc/drover/kubernetes.yaml"

// Config has the keys of the file.
type Config struct {
	Kubeconfig   string           `yaml:"kubeconfig"`
	APIServers   []string         `yaml:"api_servers"` // HOST:PORT to connect to, instead of the server in the kubeconfig
	Director     string           `yaml:"director"`    // its socket
	Listen       string           `yaml:"listen"`      // HOST:PORT for metrics and probes; "" for none
	Ranges       []kubeconf.Range `yaml:"ranges"`
	Source       string           `yaml:"source"`
	Class        string           `yaml:"class"`   // by default drover-lb.github.io/direct
	Default      bool             `yaml:"default"` // also serve Services without a class
	NodeSelector string           `yaml:"node_selector"`
	HealthPort   int              `yaml:"health_port"` // of kube-proxy; 0 pings the nodes instead
}

// Load reads a file. Relative paths in it refer to its directory.
func Load(path string) (*Config, error) {
	text, err := textfile.ReadArgument(path, textfile.MaxFile)
	if err != nil && (path != DefaultPath || !errors.Is(err, fs.ErrNotExist)) {
		return nil, err
	}
	c, err := kubeconf.Parse(path, text)
	return (*Config)(c), err
}

// Refusal returns the restrictions that would not apply in a file that [Load] has accepted; nil if there are none.
func Refusal(path string) error {
	text, _ := textfile.ReadArgument(path, textfile.MaxFile) // the default file may be missing
	return kubeconf.Check(path, text)
}
