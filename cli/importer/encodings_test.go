package importer_test

import (
	"regexp"
	"strings"
	"testing"
	"unicode/utf8"

	"golang.org/x/crypto/bcrypt"

	"github.com/drover-lb/drover/api/spec"
	"github.com/drover-lb/drover/cli/importer"
	"github.com/drover-lb/drover/cli/importer/haproxy"
	"github.com/drover-lb/drover/cli/importer/ipvsadm"
	"github.com/drover-lb/drover/cli/importer/keepalived"
	"github.com/drover-lb/drover/cli/importer/ldirectord"
	"github.com/drover-lb/drover/cli/importer/nginx"
	"github.com/drover-lb/drover/cli/importer/proxymodel"
	"github.com/drover-lb/drover/internal/conf/distconf"
	"github.com/drover-lb/drover/internal/testutil/filetest"
)

// format is an importer with a sample, in which VALUE stands for a text that the importer reads.
type format struct {
	sample string
	read   func(t *testing.T, path string) ([]byte, error)
}

var formats = map[string]format{
	"keepalived": {"# COMMENT\nvirtual_server 192.0.2.10 80 { ! COMMENT\n lb_kind DR\n protocol TCP\n real_server 10.0.0.1 80 {\n" +
		"  HTTP_GET {\n   url {\n    path /\n    regex VALUE\n   }\n  }\n }\n}\n",
		specification(func(path string) (*importer.Result, error) { return keepalived.Read(path, keepalived.Options{}) })},
	"ldirectord": {"# COMMENT\nvirtual=192.0.2.10:80 # COMMENT\n real=10.0.0.1:80 gate\n service=http\n receive=\"VALUE\"\n",
		specification(ldirectord.Read)},
	"script": {"#!/bin/sh\n# COMMENT\necho 'COMMENT'\nipvsadm -A -t 192.0.2.10:80 # COMMENT\nipvsadm -a -t 192.0.2.10:80 -r 10.0.0.1\n",
		rules},
	"rules": {"# COMMENT\n-A -t 192.0.2.10:80\n-a -t 192.0.2.10:80 -r 10.0.0.1\n", rules},
	"haproxy": {"# COMMENT\nlisten a # COMMENT\n mode http\n bind :80\n http-request deny if { path /VALUE }\n server s 10.0.0.1:80\n",
		distributor(func(path string) (*proxymodel.Site, error) { return haproxy.Read(path) })},
	"nginx": {"# COMMENT\nserver { # COMMENT\n listen 80;\n location /VALUE { return 403; }\n" +
		" location / { proxy_pass http://10.0.0.1; }\n}\n",
		distributor(func(path string) (*proxymodel.Site, error) { return nginx.Read(path) })},
}

func specification(read func(string) (*importer.Result, error)) func(*testing.T, string) ([]byte, error) {
	return func(t *testing.T, path string) ([]byte, error) {
		r, err := read(path)
		if err != nil {
			return nil, err
		}
		text, _ := r.Document(path)
		if _, err := spec.ParseSpec("result", text); err != nil {
			t.Errorf("%v\n%s", err, text)
		}
		return text, nil
	}
}

func rules(t *testing.T, path string) ([]byte, error) {
	return specification(func(path string) (*importer.Result, error) {
		return ipvsadm.Read(strings.NewReader(filetest.Read(t, path)), path)
	})(t, path)
}

func distributor(read func(string) (*proxymodel.Site, error)) func(*testing.T, string) ([]byte, error) {
	return func(t *testing.T, path string) ([]byte, error) {
		s, err := read(path)
		if err != nil {
			return nil, err
		}
		text, _, err := s.Document()
		if _, err := distconf.Parse("result", text); err != nil {
			t.Errorf("%v\n%s", err, text)
		}
		return text, err
	}
}

func (f format) with(comment, value string) string {
	return strings.NewReplacer("COMMENT", comment, "VALUE", value).Replace(f.sample)
}

func TestTheSameResultHoweverTheFileIsSaved(t *testing.T) {
	for name, f := range formats {
		clean := f.with("für", "grün")
		path := filetest.Temp(t, "file", clean)
		want, err := f.read(t, path)
		if err != nil || !strings.Contains(string(want), "10.0.0.1") {
			t.Fatalf("%s: %v\n%s", name, err, want)
		}
		windows := strings.ReplaceAll(clean, "\n", "\r\n")
		for how, text := range map[string]string{
			"CRLF":                 windows,
			"byte-order mark":      "\ufeff" + windows,
			"UTF-16":               filetest.UTF16(windows),
			"Latin-1 comments":     f.with("f\xfcr\xa0\x85", "grün"),
			"GBK comments, a mark": "\ufeff" + f.with("\xd6\xd0\xce\xc4", "grün"),
		} {
			if name == "keepalived" && (how == "UTF-16" || strings.HasPrefix(text, "\ufeff")) {
				continue // keepalived decodes nothing, so neither does its importer
			}
			filetest.Write(t, path, text)
			if got, err := f.read(t, path); err != nil || string(got) != string(want) {
				t.Errorf("%s, %s: %v\n%s\nwant\n%s", name, how, err, got, want)
			}
		}
	}
}

func TestNoFileIsImportedInPart(t *testing.T) {
	for name, f := range formats {
		if name == "keepalived" {
			continue // it imports the part that keepalived reads, and reports the rest
		}
		clean := f.with("a", "b")
		cases := map[string]string{
			clean + "\x00\x00":                    "has a zero byte",
			filetest.UTF16(clean)[2:]:             "file:1: has a zero byte",
			filetest.UTF16(clean) + "#":           "has half a character of UTF-16",
			strings.ReplaceAll(clean, "\n", "\r"): "file:1: the lines end with a bare CR",
		}
		if strings.Contains(f.sample, "VALUE") {
			cases[f.with("a", "gr\xfcn")] = "is not UTF-8, and not only in comments"
		}
		for text, want := range cases {
			if _, err := f.read(t, filetest.Temp(t, "file", text)); err == nil || !strings.Contains(err.Error(), want) {
				t.Errorf("%s: got %v, want %s", name, err, want)
			}
		}
	}
}

func TestLabelsThatAreNotUTF8AreReported(t *testing.T) {
	for _, tc := range []struct{ format, text, want string }{
		{"ldirectord", "virtual=192.0.2.10:80\n servicename=B\xfcro\n comment=f\xfcr\n real=10.0.0.1:80 gate\n", "gets a default name"},
		{"rules", "-A -t 192.0.2.10:80\n-a -t 192.0.2.10:80 -r b\xfcro\n", "not translated"},
		{"nginx", "server { listen 80; auth_basic B\xfcro; auth_basic_user_file /u; location / { proxy_pass http://10.0.0.1; } }", "B?ro"},
	} {
		got, err := formats[tc.format].read(t, filetest.Temp(t, "file", tc.text))
		if err != nil || !utf8.Valid(got) || !strings.Contains(string(got), tc.want) {
			t.Errorf("%s: %v\n%s", tc.format, err, got)
		}
	}
}

func TestPasswordsKeepAnyBytes(t *testing.T) {
	const password = "gr\xfcn"
	const site = "listen a\n mode http\n bind :80\n server s 10.0.0.1:80\n"
	for _, tc := range []struct{ format, text string }{
		{"keepalived", "vrrp_instance a {\n interface eth0\n authentication {\n  auth_pass " + password + "\n }\n" +
			" virtual_ipaddress {\n  192.0.2.10\n }\n}\n" + formats["keepalived"].with("a", "b")},
		{"ldirectord", "virtual=192.0.2.10:143\n real=10.0.0.1:143 gate\n service=imap\n login=a\n passwd=" + password + "\n"},
		{"haproxy", "userlist u\n user a insecure-password " + password + "\n" + site + " http-request auth unless { http_auth(u) }\n"},
		{"haproxy", site + " stats uri /stats\n stats auth a:" + password + "\n"},
	} {
		got, err := formats[tc.format].read(t, filetest.Temp(t, "file", tc.text))
		if err != nil || !utf8.Valid(got) {
			t.Fatalf("%s: %v\n%s", tc.format, err, got)
		}
		hash := regexp.MustCompile(`\$2[aby]\$[\w$./]+`).Find(got)
		if tc.format == "haproxy" && bcrypt.CompareHashAndPassword(hash, []byte(password)) != nil {
			t.Errorf("the password has changed:\n%s", got)
		}
	}
}
