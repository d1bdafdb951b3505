package spec

import (
	"strings"
	"testing"
)

func TestSorryOnTheDirector(t *testing.T) {
	f, err := Load("testdata/good/sorry-local.yaml")
	if err != nil {
		t.Fatal(err)
	}
	for i, want := range []string{"127.0.0.1:80", "127.0.0.1:81", "[::1]:80"} {
		if d := f.Spec.Services[i].Health.Sorry; d.DestKey.String() != want || d.Weight != 1 || d.Forward.String() != "Route" {
			t.Errorf("%+v, want %s", d, want)
		}
	}
	if text := string(f.Spec.Format()); strings.Count(text, "sorry_server: local") != 3 {
		t.Error(text)
	}
}
