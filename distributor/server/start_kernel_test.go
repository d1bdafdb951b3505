//go:build kernel

package server

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/vishvananda/netlink"

	"github.com/drover-lb/drover/internal/testutil/filetest"
	"github.com/drover-lb/drover/internal/testutil/logtest"
)

// A distributor that starts before its host has one of the addresses, such as a VIP that the agent binds, serves its other listeners and
// logs a warning. It serves the address as soon as it exists.
func TestStartBeforeAddress(t *testing.T) {
	lo, err := netlink.LinkByName("lo")
	if err := errors.Join(err, netlink.LinkSetUp(lo)); err != nil {
		t.Fatal(err)
	}
	path := filetest.Temp(t, "distributor.yaml", `
distributor: {threads: 2, socket: ""}
listeners: [{address: 127.0.0.1, port: 80}, {address: 192.0.2.10, port: 80}, {address: "2001:db8::10", port: 80}]
pools: [{name: app, real_servers: [{address: 127.0.0.1, port: 1}]}]
routes: [{answer: 204}]
`)
	ctx, stop := context.WithCancel(t.Context())
	ended := make(chan error, 1)
	var log logtest.Buffer
	go func() { ended <- Run(ctx, newProcess(t, path, slog.New(slog.NewTextHandler(&log, nil))), Upgrades{}) }()
	defer func() {
		stop()
		if err := <-ended; err != nil {
			t.Error(err)
		}
	}()
	client := http.Client{Timeout: time.Second}
	served := func(host string) func() bool {
		return func() bool {
			res, err := client.Get("http://" + host + "/")
			if err != nil {
				return false
			}
			res.Body.Close()
			return res.StatusCode == http.StatusNoContent
		}
	}
	eventually(t, "the other listener serves", served("127.0.0.1"))
	for vip, host := range map[string]string{"192.0.2.10/32": "192.0.2.10", "2001:db8::10/128": "[2001:db8::10]"} {
		if n := strings.Count(log.String(), fmt.Sprintf("as soon as the address is assigned\" listener=%s:80", host)); n != 1 {
			t.Errorf("%d warnings of %s:\n%s", n, host, &log)
		}
		addr, err := netlink.ParseAddr(vip)
		if err := errors.Join(err, netlink.AddrAdd(lo, addr)); err != nil {
			t.Fatal(err)
		}
		eventually(t, vip+" serves", served(host))
	}
}
