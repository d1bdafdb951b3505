// Package config reads the file of drover-kubernetes.
package config

import (
	"errors"
	"io/fs"

	"github.com/drover-lb/drover/internal/kubesettings"
	"github.com/drover-lb/drover/internal/plaintext"
)

// DefaultPath is the only file that may be missing, because every key has a default.
const DefaultPath = "/etc/drover/kubernetes.yaml"

// Config has the keys of the file.
type Config = kubesettings.Config

// Load reads a file. Relative paths in it refer to its directory.
func Load(path string) (*Config, error) {
	text, err := plaintext.ReadArgument(path, plaintext.MaxFile)
	if err != nil && (path != DefaultPath || !errors.Is(err, fs.ErrNotExist)) {
		return nil, err
	}
	return kubesettings.Parse(path, text)
}
