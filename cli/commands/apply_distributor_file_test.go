package commands

import (
	"reflect"
	"strings"
	"testing"
	"time"

	"github.com/drover-lb/drover/api/spec"
	"github.com/drover-lb/drover/internal/conf/distconf"
	"github.com/drover-lb/drover/internal/testutil/filetest"
)

const joinOnlyDistributor = "cluster: {name: l1, address: '10.0.0.41:7948', key_file: k, join: [10.0.0.5]}\n"

// receivedFile returns the configuration of a distributor with the file own, after it has received a specification.
func receivedFile(t *testing.T, own, specification string) *distconf.File {
	t.Helper()
	f, err := spec.ParseSpec("specification", []byte(specification))
	if err != nil {
		t.Fatal(err)
	}
	shared, err := distconf.ParseShared("", f.Spec.Distribution.Format())
	if err != nil {
		t.Fatal(err)
	}
	file, err := distconf.Parse("", []byte(own))
	if err != nil {
		t.Fatal(err)
	}
	return file.With(shared)
}

func TestImportsCanBeApplied(t *testing.T) {
	nginx := filetest.Temp(t, "nginx.conf", `events {} http { access_log /var/log/a; keepalive_timeout 17s; client_header_timeout 7s;
		send_timeout 8s; server { listen 80; location / { proxy_pass http://10.0.0.1:8080; } } }`)
	haproxy := filetest.Temp(t, "haproxy.cfg", "defaults\n mode http\n timeout client 9s\n timeout tunnel 2h\n timeout http-request 4s\n"+
		"listen a\n bind :80\n server s 10.0.0.1:80\n")
	for _, source := range [][2]string{
		{"nginx", nginx}, {"haproxy", haproxy},
		{"nginx", "../importer/nginx/testdata/site"}, {"haproxy", "../importer/haproxy/testdata/site.cfg"},
	} {
		_, imported, errs := drover(t.Context(), "", "import", source[0], source[1])
		want, err := distconf.Parse("", []byte(imported))
		if err != nil {
			t.Fatalf("%s: %v\n%s", source[1], err, errs)
		}
		g := newRegistry(t, "")
		if status, _, errs := drover(t.Context(), imported, "apply", "-f", "-"); status != 0 {
			t.Fatalf("%s: exit status %d, %s", source[1], status, errs)
		}
		got := receivedFile(t, joinOnlyDistributor, g.versions[0].Content)
		if got.Timeouts != want.Timeouts || !reflect.DeepEqual(got.Distributor, want.Distributor) ||
			len(got.Listeners) != len(want.Listeners) || len(got.Pools) != len(want.Pools) || len(got.Routes) != len(want.Routes) {
			t.Errorf("%s: a distributor gets\n%+v\nwant\n%+v", source[1], got, want)
		}
	}
}

const distributorOnly = "listeners: [{address: 0.0.0.0, port: 80}]\npools: [{name: a, port: 80}]\nroutes: [{pool: a}]"

func TestDistributorFileDeletesNoServices(t *testing.T) {
	g := newRegistry(t, site)
	status, _, errs := drover(t.Context(), distributorOnly, "apply", "-f", "-")
	if status != 2 || !strings.Contains(errs, "would delete 1 VIP and 2 services") || len(g.versions) != 1 {
		t.Errorf("exit status %d, %s", status, errs)
	}
}

func TestTimeoutsOfDirectorsAndDistributors(t *testing.T) {
	const empty = "vips: []\nservices: []\n"
	const both = empty + "timeouts: {tcp: 15m, request: 7s, client: 8s}\ndistributor: {access_log: '-'}\n" + distributorOnly
	f := receivedFile(t, joinOnlyDistributor+"timeouts: {request: 3s}\ndistributor: {access_log: /own.log}", both)
	if f.Timeouts.Request != 3*time.Second || f.Timeouts.Client != 8*time.Second || !f.Timeouts.ClientSet || f.AccessLogPath() != "/own.log" {
		t.Errorf("the own file must take precedence: %+v, %+v", f.Timeouts, f.Distributor)
	}
	first, err := spec.ParseSpec("f", []byte(both))
	if err != nil {
		t.Fatal(err)
	}
	if again, err := spec.ParseSpec("formatted", first.Spec.Format()); err != nil || !again.Spec.Equal(&first.Spec) {
		t.Errorf("formatting loses settings: %v\n%s", err, first.Spec.Format())
	}
	for text, want := range map[string]string{
		empty + "timeouts: {request: 7s}":                                      "requires listeners",
		empty + "timeouts: {request: soon}\n" + distributorOnly:                "3:21: timeouts: request",
		empty + "distributor: {access_log: /etc/drover/x}\n" + distributorOnly: "standard output",
		empty + "distributor: {threads: 2}\n" + distributorOnly:                "threads",
	} {
		if _, err := spec.ParseSpec("f", []byte(text)); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s\n%v, want %q", text, err, want)
		}
	}
}
