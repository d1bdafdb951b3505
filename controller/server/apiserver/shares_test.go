package apiserver_test

import (
	"net/http"
	"strings"
	"testing"
)

func TestWhoMayShiftShares(t *testing.T) {
	s := startSite(t, `
vips: [192.0.2.10]
services:
  - {name: web, address: 192.0.2.10, port: 80, scheduler: wrr, pool: {blue: 100, green: 0}}
  - {name: db, address: 192.0.2.10, port: 81, pool: {blue: 100, green: 0}}
`)
	for _, tc := range []struct {
		user, body string
		status     int
		want       string
	}{
		{"deployer", `"service": "web", "shares": {"green": 5}`, http.StatusOK, "+ web: pool: {blue: 95, green: 5}"},
		{"deployer", `"service": "web", "shares": {"green": 7}, "if_version": "1.99"`, http.StatusConflict, "not 1.99"},
		{"deployer", `"service": "web", "shares": {"db": 0}`, http.StatusForbidden, "add the pool db"},
		{"deployer", `"service": "web", "shares": {"green": 6}, "allow_outage": true`, http.StatusForbidden, "--allow-outage"},
		{"deployer", `"service": "db", "shares": {"green": 100}`, http.StatusForbidden, "shares of the service"},
		{"deployer", `"service": "none", "shares": {"green": 100}`, http.StatusForbidden, "shares of the service"},
		{"admin", `"service": "db", "shares": {"green": 5}`, http.StatusUnprocessableEntity, "drover service edit db --scheduler wrr"},
		{"admin", `"service": "web", "shares": {"gren": 5, "green": 0}`, http.StatusUnprocessableEntity, "no node is a member"},
		{"admin", `"service": "web", "shares": {"green": 0}, "allow_outage": true`, http.StatusOK, "+ web: pool: {blue: 100, green: 0}"},
		{"admin", `"service": "none", "shares": {"green": 5}`, http.StatusNotFound, "none"},
		{"admin", `"shares": {"green": 5}`, http.StatusBadRequest, "are required"},
		{"admin", `"service": "web", "shares": {}`, http.StatusBadRequest, "are required"},
	} {
		status, body := s.send(s.url, tc.user, "POST /v1/services/shares", "{"+tc.body+"}")
		if status != tc.status || !strings.Contains(body, tc.want) {
			t.Errorf("%s with %s: %d %s", tc.user, tc.body, status, body)
		}
	}
}
