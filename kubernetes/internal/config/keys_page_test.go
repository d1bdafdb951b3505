package config

import (
	"fmt"
	"os"
	"path/filepath"
	"reflect"
	"regexp"
	"testing"
)

func TestManualListsEveryKeyWithItsDefault(t *testing.T) {
	page, err := os.ReadFile("../../../docs/reference/kubernetes.md")
	if err != nil {
		t.Fatal(err)
	}
	path := filepath.Join(t.TempDir(), "kubernetes.yaml")
	if err := os.WriteFile(path, nil, 0o600); err != nil {
		t.Fatal(err)
	}
	defaults, err := Load(path)
	if err != nil {
		t.Fatal(err)
	}
	for field, value := range reflect.ValueOf(*defaults).Fields() {
		row := "(?m)^\\| `" + field.Tag.Get("yaml") + "` \\| "
		if text := fmt.Sprint(value); text != "" && text != "[]" {
			row += "`" + regexp.QuoteMeta(text) + "`"
		}
		if !regexp.MustCompile(row).Match(page) {
			t.Errorf("docs/reference/kubernetes.md has no row that matches %s", row)
		}
	}
}
