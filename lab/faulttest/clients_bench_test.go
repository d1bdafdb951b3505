//go:build kernel && bench

package faulttest

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/netip"
	"os/exec"
	"regexp"
	"strings"
	"time"

	"github.com/drover-lb/drover/api"
)

const (
	maxLookupMiB = 50
	listPrefixes = 100_000
	singleBans   = 200
)

// findClients compares the commands that read the table with ipvsadm.
func (b *benchmark) findClients() {
	active, standby := b.currentRoles()
	moves := b.watches[vip].state().moves
	_, before := b.usage()
	var slowest time.Duration
	for _, args := range [][]string{{"explain", "--client", fillerClient(0).Addr().String()}, {"top", "--clients"}} {
		began := time.Now()
		standby.insist(args...)
		slowest = max(slowest, time.Since(began))
	}
	_, after := b.usage()
	moves = b.watches[vip].state().moves - moves

	began, listing := time.Now(), exec.Command("ipvsadm", "-Lnc")
	b.must(active.machine.Start(listing))
	b.must(listing.Wait())
	peer := time.Since(began)
	fmt.Printf("clients: with %d entries, a lookup takes %.1f s and %d MiB more; ipvsadm -Lnc takes %.1f s\n", *tableSize, slowest.Seconds(),
		after-before, peer.Seconds())
	if moves > 0 || after-before >= maxLookupMiB {
		b.t.Errorf("the VIP has moved %d times; want no move, and less than %d MiB more", moves, maxLookupMiB)
	}
}

// banClients prints how long bans take until both directors drop the packets of the last client.
func (b *benchmark) banClients() {
	active, _ := b.currentRoles()
	inForce := func(last netip.Addr, ban func()) time.Duration {
		began := time.Now()
		ban()
		for _, h := range b.pair {
			b.await("a ban on "+h.name, func(ctx context.Context) error { return h.checkBanned(ctx, last) })
		}
		return time.Since(began)
	}
	command := func(stdin string, args ...string) func() {
		return func() {
			if status, text := active.drover(stdin, args...); status != 0 {
				b.fail("%s", text)
			}
		}
	}
	var list strings.Builder
	for i := range listPrefixes {
		fmt.Fprintf(&list, "%d.%d.%d.0/%d\n", 11+i%80, i/80%250, i/20000*2, 24+i%9)
	}
	many := inForce(netip.MustParseAddr("11.0.0.0"), command(list.String(), "ban", "-f", "-", "--list", "many"))
	time.Sleep(*aftermath)
	one := inForce(netip.MustParseAddr("203.0.113.1"), command("", "ban", "203.0.113.1"))
	single := func(i int) netip.Addr { return netip.AddrFrom4([4]byte{192, 0, 2, byte(i)}) }
	series := inForce(single(singleBans-1), func() {
		for i := range singleBans {
			_, err := api.AddBans.Call(b.ctx, active.api, api.BanRequest{Prefixes: []string{single(i).String()}})
			b.must(err)
		}
	})
	fmt.Printf("clients: %d prefixes are in force after %.1f s, and one more ban after %.2f s; the API sustains %.0f bans a second\n",
		listPrefixes, many.Seconds(), one.Seconds(), singleBans/series.Seconds())
}

// checkBanned succeeds if a director counts a packet of a client as banned.
func (h *host) checkBanned(ctx context.Context, client netip.Addr) error {
	before, err := h.bannedPackets(ctx)
	h.c.must(errors.Join(err, filler{port: firstFillerPort, count: 1, client: client}.send(h, flagACK)))
	after, err := h.bannedPackets(ctx)
	if err == nil && after == before {
		return fmt.Errorf("%s passes", client)
	}
	return err
}

var bannedMetric = regexp.MustCompile(`(?m)^drover_refused_packets_total\{reason="ban"\} .*`)

// bannedPackets returns the line of that metric.
func (h *host) bannedPackets(ctx context.Context) (string, error) {
	dial := func(context.Context, string, string) (net.Conn, error) { return net.Dial("unix", h.path("socket")) }
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://director/metrics", http.NoBody)
	if err != nil {
		return "", err
	}
	response, err := (&http.Transport{DialContext: dial, DisableKeepAlives: true}).RoundTrip(request)
	if err != nil {
		return "", err
	}
	defer response.Body.Close()
	text, err := io.ReadAll(response.Body)
	return string(bannedMetric.Find(text)), err
}
