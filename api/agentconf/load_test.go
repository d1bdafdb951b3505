package agentconf

import (
	"fmt"
	"testing"

	"github.com/drover-lb/drover/internal/conf"
)

func readLoadText(t *testing.T, in string) (*LoadConfig, error) {
	t.Helper()
	var raw struct {
		Load conf.At[rawLoad] `yaml:"load"`
	}
	r, err := conf.Parse("f.yaml", []byte(in), &raw)
	if err != nil {
		return nil, err
	}
	c := readLoad(r, raw.Load)
	if err := r.Err(); err != nil {
		return nil, err
	}
	return c, nil
}

func TestReadLoad(t *testing.T) {
	for _, c := range []struct{ in, want string }{
		{"", "<nil>"},
		{"load: cpu", "&{Source:cpu Command:[] User: URL: Field: Full:1 Interval:1s Timeout:1s}"},
		{"load: {interval: 2s}", "&{Source:cpu Command:[] User: URL: Field: Full:1 Interval:2s Timeout:2s}"},
		{"load: run_queue", "&{Source:run_queue Command:[] User: URL: Field: Full:1 Interval:1s Timeout:1s}"},
		{"load: {script: [/bin/load, -x], full: 50, timeout: 200ms}",
			"&{Source:script Command:[/bin/load -x] User:nobody URL: Field: Full:50 Interval:1s Timeout:200ms}"},
		{"load: {http: 'http://127.0.0.1/x', field: a.b}",
			"&{Source:http Command:[] User: URL:http://127.0.0.1/x Field:a.b Full:1 Interval:1s Timeout:1s}"},
		{"load: memory", `f.yaml:1:7: load: source: "memory" is not one of: cpu, pressure, run_queue`},
		{"load: {script: [load]}", `f.yaml:1:17: load: script: "load" is not an absolute path`},
		{"load: {script: /bin/load -x}", `f.yaml:1:16: load: script: "/bin/load -x" would be a single path with spaces: ` +
			`write the program and its arguments as a list, [/bin/load, -x]`},
		{"load: {script: [/a], http: 'http://b'}", "f.yaml:1:28: load: http: cannot be combined with script"},
		{"load: {source: cpu, http: 'http://b'}", "f.yaml:1:16: load: source: cannot be combined with script or http"},
		{"load: {http: b}", `f.yaml:1:14: load: http: "b" is not a URL such as http://127.0.0.1:8080/load`},
		{"load: {http: 'ftp://b'}", `f.yaml:1:14: load: http: "ftp://b" is not a URL such as http://127.0.0.1:8080/load`},
		{"load: {full: 2}", "f.yaml:1:14: load: full: applies to script and http, not to cpu"},
		{"load: {source: cpu, user: root}", "f.yaml:1:27: load: user: applies to script, not to cpu"},
		{"load: {script: [/a], field: b}", "f.yaml:1:29: load: field: applies to http, not to script"},
		{"load: {script: [/a], full: 0}", "f.yaml:1:28: load: full: must be above 0"},
		{"load: {interval: 100ms}", "f.yaml:1:18: load: interval: 100ms is out of range: must be between 500ms and 10s"},
		{"load: {script: [/a], timeout: 2s}", "f.yaml:1:31: load: timeout: 2s is out of range: must be between 10ms and 1s"},
		{"load: {scripts: [/a]}", `f.yaml:1:8: load: unknown field "scripts": did you mean script?`},
	} {
		got, err := readLoadText(t, c.in)
		text := fmt.Sprintf("%+v", got)
		if err != nil {
			text = err.Error()
		}
		if text != c.want {
			t.Errorf("%s\n got %s\nwant %s", c.in, text, c.want)
		}
	}
}
