package apiserver

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/drover-lb/drover/api/routes/routestest"
	"github.com/drover-lb/drover/internal/admin"
	"github.com/drover-lb/drover/internal/testutil/polltest"
)

// The document has every route, and describes the responses of a running director.
//
//test:generate -update
func TestOpenAPI(t *testing.T) {
	const services = "vips: [192.0.2.10]\nservices: [{name: web, address: 192.0.2.10, port: 80, real_servers: [10.0.0.11, 10.0.0.12]},\n" +
		"  {name: app, address: 192.0.2.10, port: 81, pool: blue}]\n" +
		"sources: [{name: k8s, addresses: [192.0.2.128/26]}]\n"
	d, _, stop := running(t, t.TempDir(), "director: {interface: eth0, socket: \"\"}\n"+services)
	defer stop()
	link := func(string) (string, error) { return "http://127.0.0.1:9180/#login=x", nil }
	polltest.Until(t, "the director is ready", func() bool { return d.View.Ready(t.Context()) == nil })
	c := routestest.New(t, d.Handler(d.Monitoring(prometheus.NewRegistry()), link), "../../../docs/openapi/director.json")

	content := fmt.Sprintf(`{"content": %q`, strings.Replace(services, "10.0.0.12", "10.0.0.13", 1))
	c.Send("POST /v1/plan", content+"}", 200)
	c.Send("PUT /v1/spec", content+`, "dry_run": true}`, 200)
	var changed admin.Changed
	if err := json.Unmarshal([]byte(c.Send("PUT /v1/spec", content+"}", 200)), &changed); err != nil {
		t.Fatal(err)
	}
	c.Send("PUT /v1/spec", content+`, "if_version": "9.9"}`, 409)
	c.Send("POST /v1/servers/drain", `{"server": "10.0.0.11", "deadline_seconds": 30}`, 200)
	for _, path := range strings.Fields("daemon verdict status services checks events routing notify timeouts spec diff history cluster " +
		"tickets cluster/events servers/drain?server=10.0.0.11 history/" + changed.Version) {
		c.Send("GET /v1/"+path, "", 200)
	}
	c.Send("POST /v1/servers/undrain", `{"server": "10.0.0.11"}`, 200)
	c.Send("POST /v1/history/"+changed.Version+"/rollback", "{}", 200)
	c.Send("POST /v1/rollback", "{}", 200)
	c.Send("POST /v1/services/shares", `{"service": "app", "shares": {"green": 0}}`, 200)
	c.Send("GET /v1/verifications", "", 200)
	source := c.Send("PUT /v1/sources/k8s", `{"content": "vips: [192.0.2.130]\nservices: []"}`, 200)
	if err := json.Unmarshal([]byte(source), &changed); err != nil {
		t.Fatal(err)
	}
	for _, path := range []string{"", "/history", "/history/" + changed.Version} {
		c.Send("GET /v1/sources/k8s"+path, "", 200)
	}
	c.Send("POST /v1/sources/k8s/history/"+changed.Version+"/rollback", "{}", 200)
	c.Send("GET /v1/sources/other", "", 404)
	c.Send("POST /v1/sources/k8s/report", `{"program": "test", "settings": "a"}`, 200)
	c.Send("POST /v1/sources/k8s/report", `{"probe": ["192.0.2.10"]}`, 400)
	c.Send("PUT /v1/sources/k8s", `{"content": "# drover-report-within: soon\nvips: []\nservices: []"}`, 400)
	c.Send("PUT /v1/timeouts", `{"tcp": 900}`, 200)
	c.Send("POST /v1/bans", `{"prefixes": ["203.0.113.0/24"], "seconds": 60}`, 200)
	c.Send("POST /v1/bans", `{"prefixes": ["0.0.0.0/0"]}`, 400)
	for _, path := range []string{"bans", "clients", "clients/203.0.113.7"} {
		c.Send("GET /v1/"+path, "", 200)
	}
	c.Send("POST /v1/bans/lift", `{"prefixes": ["203.0.113.7"]}`, 200)
	c.Send("POST /v1/zero", "{}", 200)
	c.Send("POST /v1/members/forget", `{"server": "web9"}`, 200)
	c.Send("POST /v1/members/forget", "{}", 400)
	c.Send("POST /v1/page", "", 200)
	c.Send("POST /v1/maintenance", `{"on": false}`, 200)
	c.Send("POST /v1/restart", "", 200)
	c.Send("POST /v1/restart/speaker", "", 200)
	c.Send("POST /v1/restart/release", "", 422)
	c.Send("POST /v1/handover", "{}", 422)
	c.Send("POST /v1/keys", `{"op": "list"}`, 422)
	c.Send("GET /v1/doctor?node=other", "", 404)
	c.Send("POST /v1/alone", `{"seconds": 60}`, 409)
	c.Complete("GET /v1/doctor", "POST /v1/alone", "POST /v1/restart/release",
		"POST /v1/handover", "POST /v1/keys", "POST /v1/voters/force", "POST /v1/tickets", "POST /v1/notify/test")
}
