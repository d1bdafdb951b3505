package distconf

import (
	"slices"
	"testing"
)

func TestShadowedRoutes(t *testing.T) {
	f, err := Parse("", []byte(`
listeners: [{address: 127.0.0.1, port: 80}, {address: 127.0.0.1, port: 81}]
pools: [{name: a, real_servers: ["10.0.0.1:80"]}, {name: b, real_servers: ["10.0.0.2:80"]}]
routes:
  - {listener: 80, host: a.example, pool: a}
  - {listener: 80, host: a.example, path: /x, pool: b}
  - {host: a.example, path: /x, pool: b}
  - {percent: 20, pool: a}
  - {percent: 10, pool: a}
  - {percent: 5, pool: a}
  - {percent: 5, pool: b}
  - {pool: b}
`))
	if err != nil {
		t.Fatal(err)
	}
	if got, want := f.ShadowedRoutes(), []int{1, 4, 5}; !slices.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
}
