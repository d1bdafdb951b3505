package haproxy

import (
	"strings"
	"testing"
)

func TestStatisticsShowNoConditions(t *testing.T) {
	for _, page := range []string{"stats uri /stats", "http-request use-service prometheus-exporter if { path /metrics }"} {
		r := importListen(t, "http-request deny unless { path_beg /hunter2/ } { hdr(host) hunter2.test } { src 10.22.0.0/16 }\n"+
			"http-request redirect location /a if { path /hunter2/b }\nfrontend stats\n mode http\n bind :81\n"+page+"\nbackend unused")
		for _, route := range r.File.Routes {
			if strings.ContainsAny(route.Name, "=./") {
				t.Errorf("%s: a route has the name %s", page, route.Name)
			}
		}
	}
}

func TestStatisticsWithoutAPasswordAreReduced(t *testing.T) {
	for lines, want := range map[string]bool{
		"stats uri /stats": true,
		"http-request use-service prometheus-exporter": true,
		"stats uri /stats\nstats auth ann:secret":      false,
	} {
		if r := importListen(t, lines); strings.Contains(r.Text, "Drover-Public") != want {
			t.Errorf("%s: got\n%s", lines, r.Text)
		}
	}
}
