package speckeys

import (
	"maps"
	"slices"
	"strings"
	"testing"

	"github.com/goccy/go-yaml/ast"
	"github.com/goccy/go-yaml/parser"

	"github.com/drover-lb/drover/internal/filetest"
)

func parse(t *testing.T, text string) ast.Node {
	t.Helper()
	f, err := parser.ParseBytes([]byte(text), 0)
	if err != nil {
		t.Fatal(err)
	}
	return f.Docs[0].Body
}

func TestUsed(t *testing.T) {
	for text, want := range map[string]map[string]int{
		"services: [{port: 80, checks: [{type: udp, send: a}], real_servers: [10.0.0.1, 'fd00::1']}]": {},

		"services:\n  - port: 80\n  - {port: [80, 443], min_servers: 1}": {"services.port with several ports": 3, "services.min_servers": 3},
		"services: [{checks: {type: tcp, expect: a}}]":                   {"checks.send and expect for tcp and tls": 1},
		"services: [{real_servers: ['10.0.0.1:80']}]":                    {"services.real_servers as ADDRESS:PORT": 1},
		"vips: &a {fail_closed: true}\npools: [{<<: *a}]":                {"pools.fail_closed": 1},
	} {
		if got := Used(parse(t, text)); !maps.Equal(got, want) {
			t.Errorf("%s: %v, want %v", text, got, want)
		}
	}
}

// Each key in the reference files is released, or listed here.
func TestEveryNewKeyIsListed(t *testing.T) {
	released := strings.Fields(filetest.Read(t, "testdata/released.txt"))
	checked := 0
	var check func(path string, v *value)
	check = func(path string, v *value) {
		for _, item := range v.items {
			check(path, item)
		}
		for name, f := range v.fields {
			checked++
			switch full := path + "." + name; {
			case slices.ContainsFunc(byPath()[full], func(key string) bool { return keys[key].form == nil }):
			case !slices.Contains(released, name):
				t.Errorf("%s is new, and must be listed in keys.go", full)
			case !slices.Contains([]string{"set", "add", "add_on_success", "headers", "error_pages"}, name): // their keys are values
				check(full, f)
			}
		}
	}
	for _, file := range []string{"director", "distributor"} {
		w := walker{anchors: make(map[string]*value)}
		root := w.read(parse(t, filetest.Read(t, "../../packaging/"+file+".yaml")))
		for _, section := range []string{"vips", "services", "tickets", "listeners", "pools", "routes"} {
			if v := root.fields[section]; v != nil {
				check(section, v)
			}
		}
	}
	if checked < 200 {
		t.Errorf("only %d keys were checked", checked)
	}
}
