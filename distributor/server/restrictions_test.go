package server

import (
	"bytes"
	"fmt"
	"path/filepath"
	"strings"
	"testing"

	"github.com/drover-lb/drover/api"
	"github.com/drover-lb/drover/distributor/server/configcheck"
	"github.com/drover-lb/drover/internal/conf/distconf"
	"github.com/drover-lb/drover/internal/testutil/filetest"
	"github.com/drover-lb/drover/internal/testutil/nettest"
)

func TestUnenforceableRestriction(t *testing.T) {
	at, socket := nettest.Free(t), filepath.Join(t.TempDir(), "s")
	file := func(client, home string) string {
		return fmt.Sprintf(`distributor: {threads: 1, socket: %s}
http: {listen: ""}
listeners: [{address: 127.0.0.1, port: %d}]
routes:
  - {path: /admin, client: %s, answer: {body: secret}}
  - {answer: {body: %s}}
`, socket, at.Port(), client, home)
	}
	d, err := api.NewDistributorClient(socket)
	if err != nil {
		t.Fatal(err)
	}
	await := func(admin, home, warning string) {
		t.Helper()
		eventually(t, "it serves "+home+" and reports "+warning, func() bool {
			status, err := api.GetDistributorStatus.Call(t.Context(), d)
			if err != nil {
				return false
			}
			text := strings.Join(status.Warnings, "\n")
			reported := strings.Contains(text, warning) && (text == "") == (warning == "")
			return reported && ask("http://"+at.String()+"/admin") == admin && ask("http://"+at.String()) == home
		})
	}
	var out bytes.Buffer
	_, err = configcheck.Checker{}.Check(filetest.Temp(t, "f", file("[]", "a")), &out, &out)
	if err == nil || !strings.Contains(out.String(), "f:5:") {
		t.Errorf("the check prints %q", &out)
	}
	rewrite := start(t, file("[]", "a"))
	await("", "a", "distributor.yaml:5:")
	rewrite(file("127.0.0.1", "b"))
	await("secret", "b", "")
	rewrite(file("[]", "c"))
	await("secret", "b", "client: is empty")
	rewrite(strings.TrimSuffix(file("127.0.0.1", "d"), "\n"))
	await("secret", "b", "truncated")
}

func TestCheckOfTheStoredSpecification(t *testing.T) {
	path := filetest.Temp(t, "f", "distributor: {acme_storage: acme.json}\n"+
		"cluster: {name: l1, address: '127.0.0.1:7948', key_file: key, join: [127.0.0.2]}\n")
	own, err := distconf.Load(path)
	if err != nil {
		t.Fatal(err)
	}
	if err := CheckStored(path, own); err != nil {
		t.Errorf("without a specification: %v", err)
	}
	filetest.Write(t, lastWorkingPath(path, own),
		`{"version": "1.1", "content": "{listeners: [{address: 127.0.0.1, port: 80}], routes: [{client: [], answer: 200}]}"}`)
	if err := CheckStored(path, own); !strings.Contains(fmt.Sprint(err), "the specification of the cluster: routes[0]: client: is empty") {
		t.Errorf("got %v", err)
	}
}
