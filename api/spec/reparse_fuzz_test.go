package spec

import (
	"reflect"
	"testing"
)

// The outline of a document agrees with the YAML parser, whatever replaces a part of its text.
func FuzzReparse(f *testing.F) {
	const before = `vips: [192.0.2.10]
services:
  - {name: a, address: 192.0.2.10, port: 80, real_servers: [10.0.0.11]}
  # comment
  - name: b
    address: 192.0.2.10
    port: 81
    real_servers:
      - 10.0.0.12
  - {name: c, address: 192.0.2.10, port: [82, 83], pool: web}
`
	old, err := ParseSpec("f", []byte(before))
	if err != nil {
		f.Fatal(err)
	}
	f.Add(uint8(40), uint8(1), "d")
	f.Add(uint8(40), uint8(1), "&x \"a\n  - b\"")
	f.Add(uint8(255), uint8(0), "  - {address: 192.0.2.10, port: 84, pool: web}\n")
	f.Fuzz(func(t *testing.T, at, removed uint8, inserted string) {
		text := []byte(before[:min(int(at), len(before))] + inserted + before[min(int(at)+int(removed), len(before)):])
		got := parseChanged(ParseSpec, "f", text, old, []byte(before))
		if got == nil {
			return
		}
		if want, err := ParseSpec("f", text); !reflect.DeepEqual(got, want) {
			t.Errorf("%q\ngot  %+v\nwant %+v, %v", text, got, want, err)
		}
	})
}
