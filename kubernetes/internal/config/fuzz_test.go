package config

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func FuzzLoad(f *testing.F) {
	for _, seed := range []string{"", "\ufeffkubeconfig: a\r\nhealth_port: 0\r\n", "api_servers: ['[::1]:6443']", "class: ''", "a: &a [*a]"} {
		f.Add([]byte(seed))
	}
	path := filepath.Join(f.TempDir(), "kubernetes.yaml")
	f.Fuzz(func(t *testing.T, text []byte) {
		if err := os.WriteFile(path, text, 0o600); err != nil {
			t.Fatal(err)
		}
		switch c, err := Load(path); {
		case err != nil && !strings.HasPrefix(err.Error(), path):
			t.Errorf("the error does not name the file: %v", err)
		case err == nil && (c.Source == "" || c.HealthPort > 65535 || !filepath.IsAbs(c.Kubeconfig) || !filepath.IsAbs(c.Director)):
			t.Errorf("accepted %+v", c)
		}
	})
}
