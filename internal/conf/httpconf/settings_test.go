package httpconf

import (
	"fmt"
	"strings"
	"testing"

	"github.com/drover-lb/drover/internal/conf"
)

func read(text string) (Options, string) {
	var raw struct {
		HTTP conf.At[Raw] `yaml:"http"`
	}
	r, err := conf.Parse("/etc/drover/director.yaml", []byte(text), &raw)
	if err != nil {
		return Options{}, err.Error()
	}
	warnings := ""
	o := Read(r, raw.HTTP, "/etc/drover/director.yaml", func(pos conf.Pos, place, format string, args ...any) {
		warnings += fmt.Sprintf("warning: %d: %s: "+format+"\n", append([]any{pos.Line, place}, args...)...)
	})
	if err := r.Err(); err != nil {
		warnings += err.Error()
	}
	return o, warnings
}

func TestRead(t *testing.T) {
	for text, want := range map[string]string{
		"{}":                           "[] written=false",
		"http: {hosts: [LVS.example]}": "[] written=false hosts=[lvs.example]",
		`http: {listen: ""}`:           "[] written=true",
		`http: {listen: "[::1]:80"}`:   "[[::1]:80] written=true",
		`http: {listen: ["127.0.0.1:1", "127.0.0.1:2"]}`:                                    "[127.0.0.1:1 127.0.0.1:2] written=true",
		"http: {tls: {listen: 10.0.0.5:9443, cert: a.pem, key: /b.key, users_file: users}}": "[] written=false tls=[10.0.0.5:9443] /etc/drover/a.pem /b.key /etc/drover/users",
	} {
		o, warnings := read(text)
		got := fmt.Sprintf("%v written=%v", o.Listen, o.Written)
		if len(o.Hosts) > 0 {
			got += fmt.Sprintf(" hosts=%v", o.Hosts)
		}
		if o.TLS != nil {
			got += fmt.Sprintf(" tls=%v %s %s %s", o.TLS.Listen, o.TLS.Cert, o.TLS.Key, o.TLS.Users)
		}
		if got != want || warnings != "" {
			t.Errorf("%s: got %s, want %s; warnings %q", text, got, want, warnings)
		}
	}
}

func TestComplaints(t *testing.T) {
	for text, want := range map[string]string{
		"http: {listen: 9180}":                           `"9180" is not an address with a port, such as 127.0.0.1:9180`,
		"http: {listen: 127.0.0.1:0}":                    `"127.0.0.1:0" is not an address with a port`,
		`http: {listen: ["127.0.0.1:1", "127.0.0.1:1"]}`: "127.0.0.1:1 is a duplicate",
		"http: {listen: 10.0.0.5:9180}":                  "warning: 1: http: listen: any client that can reach 10.0.0.5:9180 can see",
		`http: {hosts: ["a:80"]}`:                        `"a:80" is not a host name`,
		"http: {tls: {listen: 10.0.0.5:9443}}":           "http: tls: users_file: is required",
		"http: {tls: {cert: a, key: b, users_file: c}}":  "http: tls: listen: is required",
		"http: {port: 80}":                               `port`,
	} {
		if _, warnings := read(text); !strings.Contains(warnings, want) {
			t.Errorf("%s: warnings %q, want %q", text, warnings, want)
		}
	}
}
