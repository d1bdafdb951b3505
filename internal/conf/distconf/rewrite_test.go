package distconf

import (
	"fmt"
	"strings"
	"testing"
)

func TestRewritesAndGroups(t *testing.T) {
	for route, want := range map[string]string{
		`path: {regexp: "^/a/(.*)$"}, rewrite: /b/$1, pool: p`:                              "",
		`path: {regexp: "^/a/(?P<rest>.*)$"}, rewrite: "/b/${rest}${1}", pool: p`:           "",
		`rewrite: [{regexp: "^/a/(.*)$", to: "/b?x=$1"}, {regexp: ^, to: "/$0?"}], pool: p`: "",
		`path: {regexp: "^/a/(.*)$"}, redirect: "https://x.example/$1"`:                     "",
		`redirect: "/price?in=$"`: "",

		`path: {regexp: "^/a/.*$"}, rewrite: /b/$1, pool: p`: "f:3:40: routes[0]: rewrite: to: not every regexp of path has a capture group for $1: put parentheses around that part",
		`path: /a, rewrite: /b/$1, pool: p`:                  `f:3:23: routes[0]: rewrite: to: there is no capture group for $1, because /a is not a regular expression: change path to one with parentheses, such as {regexp: "^/shop/(.*)$"}`,
		`rewrite: "/b/${x}", pool: p`:                        "f:3:13: routes[0]: rewrite: to: there is no capture group for ${x}: add a path condition with one",
		`rewrite: {regexp: "^/(a)", to: /$2}, pool: p`:       "regexp has no capture group for $2: put parentheses around that part",
		`rewrite: {regexp: "^/(a", to: /}, pool: p`:          "is not a regular expression",
		`rewrite: b, pool: p`:                                `"b" must begin with a slash`,
		`rewrite: "/a b", pool: p`:                           "printable ASCII characters",
		`rewrite: /a/../b, pool: p`:                          "has a dot segment",
		`rewrite: /b, redirect: /c`:                          "rewrite: requires a route with pool",
		`rewrite: /b, add_prefix: /c, pool: p`:               "cannot be combined with strip_prefix and add_prefix",
		`path: {regexp: "^(.*)$"}, redirect: "https://x$1"`:  "a capture group cannot be part of the host",

		`path: /a, redirect: /b/$1`:       `warning f:3:24: routes[0]: redirect: location: there is no capture group for $1, because /a is not a regular expression`,
		`path: "/api/*", pool: p`:         `warning f:3:10: routes[0]: path: "/api/*" matches only an asterisk in the path: a prefix includes all paths below it: use /api`,
		`path: {exact: "/v*"}, pool: p`:   `use {regexp: "^/v"}`,
		`path: "/*", pool: p`:             "omit the condition to match all paths",
		`strip_prefix: "/api/*", pool: p`: `strip_prefix: "/api/*" matches only an asterisk`,
	} {
		f, err := Parse("f", []byte("listeners: [{address: 127.0.0.1, port: 80}]\nroutes:\n- {"+route+"}\n- {pool: p}\npools: [{name: p, port: 80, real_servers: [10.0.0.1]}]"))
		got := fmt.Sprint(err)
		if err == nil {
			got = ""
			for _, w := range f.Warnings {
				if !strings.Contains(w.Error(), "can never match") {
					got += "warning " + w.Error()
				}
			}
		}
		if want == "" && got != "" || !strings.Contains(got, want) {
			t.Errorf("%s\ngot  %s\nwant %s", route, got, want)
		}
	}
}

func TestMirrors(t *testing.T) {
	for mirror, want := range map[string]string{
		"q":                        "",
		"{pool: q, percent: 12.5}": "",
		"{pool: r}":                `routes[0]: mirror: pool: "r" is not one of the pools`,
		"{pool: q, percent: 101}":  "is not a number between 0 and 100",
		"{percent: 5}":             "mirror: pool: is required",
	} {
		f, err := Parse("f", []byte("listeners: [{address: 127.0.0.1, port: 80}]\nroutes: [{pool: p, mirror: "+mirror+"}]\npools: [{name: p, port: 80, real_servers: [10.0.0.1]}, {name: q, port: 80, real_servers: [10.0.0.1]}]"))
		if got := fmt.Sprint(err); want == "" && (err != nil || f.Warnings != nil || f.Routes[0].Mirror.Pool != 1) || !strings.Contains(got, want) {
			t.Errorf("%s: got %s, want %s", mirror, got, want)
		}
	}
}
