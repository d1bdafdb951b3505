package config

import (
	"fmt"
	"os"
	"path/filepath"
	"reflect"
	"strings"
	"testing"
)

func TestLoad(t *testing.T) {
	dir := t.TempDir()
	path := filepath.Join(dir, "kubernetes.yaml")
	if _, err := Load(path); err == nil {
		t.Error("a missing file is accepted")
	}
	for text, want := range map[string]string{
		"# nothing\n":                          "Source:k8s Class:drover-lb.github.io/direct Default:false NodeSelector: HealthPort:10256}",
		"\ufeffkubeconfig: a\r\nsource: b\r\n": "Kubeconfig:" + dir + "/a ",
		"api_servers: [10.0.0.11:6443]":        "APIServers:[10.0.0.11:6443]",
		"health_port: 0":                       "HealthPort:0}",
		"\nclas: x":                            `:2:1: unknown field "clas": did you mean class?`,
		"default: perhaps":                     ":1:10: default: ",
		"source:\u00a0k8s\ndefault: true":      "U+00A0",

		"ranges: [{name: a, addresses: 10.0.0.2-10.0.0.4}]": "{Name:a Addresses:[10.0.0.2/31 10.0.0.4/32] AutoAssign:true}",
		"ranges: [{name: a, addresses: 10.0.0.2-4}]":        "ranges[0]: addresses: ",
		"ranges: [{name: a}]":                               "must be a list of 1 to 64",
		"listen: 9181":                                      "an address and a port",
		"class: ''":                                         "class: is empty",
		"health_port: 65536":                                "between 0 and 65535",
		"api_servers: ['https://a:6443']":                   "api_servers[0]",
		"source: a\n---\nsource: b":                         "one YAML document",
	} {
		if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		c, err := Load(path)
		if got := fmt.Sprintf("%+v %v", c, err); !strings.Contains(got, want) {
			t.Errorf("%q: got %s, want %s", text, got, want)
		}
	}
}

func TestKeysAreDocumented(t *testing.T) {
	pages := map[string]string{"../../../docs/reference/kubernetes.md": "\n| `%s` |", "../../packaging/drover-kubernetes.8": "\n.B %s\n"}
	for path, format := range pages {
		text, err := os.ReadFile(path)
		if err != nil {
			t.Fatal(err)
		}
		for field := range reflect.TypeFor[Config]().Fields() {
			if key := field.Tag.Get("yaml"); !strings.Contains(string(text), fmt.Sprintf(format, key)) {
				t.Errorf("%s lacks the key %s", path, key)
			}
		}
	}
}
