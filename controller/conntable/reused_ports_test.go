package conntable

import (
	"cmp"
	"fmt"
	"net/netip"
	"testing"
	"testing/synctest"
	"time"

	"github.com/drover-lb/drover/ipvs"
)

// A client has reused its port just before a takeover. Its handshake is at another server than the entry of its earlier connection.
func TestHandshakeReplacesAFinishedConnection(t *testing.T) {
	// The lists of the earlier server.
	var (
		lacksIt    = func(l *ServerList) { l.Sockets = nil }
		stillSends = func(l *ServerList) { l.Sockets[0].Closed = true }
		incomplete = func(l *ServerList) { l.Sockets, l.More = nil, true }
		cannotSee  = func(l *ServerList) { l.Sockets, l.Sees = nil, func(netip.AddrPort) bool { return false } }
		translated = func(l *ServerList) {
			l.Sockets, l.Translated = nil, []Socket{{Client: client, Local: server, Closed: true}}
		}
	)
	const moved = "SYN_RECV at 10.0.0.12:80 for "
	for name, tc := range map[string]struct {
		state      string // of the entry; default: halfClosed
		earlier    func(*ServerList)
		part       Part // of the handshake's list; the table is not read for a continued one
		sameServer bool
		want       string
	}{
		"closed":                      {earlier: lacksIt, want: moved + "1m0s"},
		"reset":                       {state: reset, earlier: lacksIt, want: moved + "1m0s"},
		"perhaps completed meanwhile": {earlier: lacksIt, part: Part{Need: Urgent, Continued: true}, want: moved + "15m0s"},
		"the same in a routine list":  {earlier: lacksIt, part: Part{Continued: true}},
		"established":                 {state: established, earlier: lacksIt},
		"a half-closed download":      {earlier: stillSends},
		"the same, opened with NAT":   {earlier: translated},
		"an incomplete list":          {earlier: incomplete},
		"a port that it cannot see":   {earlier: cannotSee},
		"at the same server":          {earlier: lacksIt, sameServer: true},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				own := Entry{Protocol: ipvs.TCP, State: cmp.Or(tc.state, halfClosed)}
				k := &recorder{listing: listing{entries: []ipvs.Connection{{Protocol: ipvs.TCP, Client: client, Virtual: vip,
					Destination: server, State: own.State, Expires: own.timeout(DefaultTimeouts)}}}} // the client retransmits
				c := compare(t, tableOf(k, Route{Forward: ipvs.DirectRoute}))
				earlier, handshake := socketIdleFor(time.Second), socketIdleFor(0)
				tc.earlier(&earlier.Servers[0])
				handshake.Servers[0].Part = tc.part
				if !tc.sameServer {
					handshake.Servers[0].Addresses[0] = server.Addr().Next()
				}
				add(t, c, earlier)
				add(t, c, handshake)
				got := ""
				for _, x := range k.told {
					got = fmt.Sprintf("%s at %s for %s", x.State, x.Destination, x.Expires.Truncate(time.Second))
				}
				if got != tc.want {
					t.Errorf("the last correction is %q, want %q", got, tc.want)
				}
			})
		})
	}
}

// halfClosedDownload returns a kernel with the entry of a download whose client has closed its side, the list of its server, and the
// list of another server that has a handshake from the same port.
func halfClosedDownload(idle time.Duration) (k *recorder, download, handshake *Evidence) {
	k = &recorder{listing: listing{entries: []ipvs.Connection{{Protocol: ipvs.TCP, Client: client, Virtual: vip, Destination: server,
		State: halfClosed, Expires: DefaultTimeouts.TCPFin}}}}
	download, handshake = socketIdleFor(idle), socketIdleFor(0)
	download.Servers[0].Sockets[0].Closed = true
	handshake.Servers[0].Addresses[0] = server.Addr().Next()
	return k, download, handshake
}

// If two servers report a socket before the table is read, the record only keeps the last one.
func TestAbandonedHandshakeLeavesADownloadAlone(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		k, download, handshake := halfClosedDownload(time.Second)
		c := compare(t, tableOf(k, Route{Forward: ipvs.DirectRoute}))
		for _, ev := range []*Evidence{download, handshake} {
			ev.Servers[0].Continued = true // without a reading
			add(t, c, ev)
		}
		handshake.Servers[0].Continued = false
		add(t, c, handshake)
		if len(k.told) != 0 {
			t.Errorf("the kernel got %+v", k.told)
		}
	})
}

// The kernel ignores the correction for a handshake that is reported before the table is read. The download's list must still count.
func TestIgnoredHandshakeLeavesADownloadAlone(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		k, download, handshake := halfClosedDownload(50 * time.Millisecond)
		c := compare(t, tableOf(k, Route{Forward: ipvs.DirectRoute}))
		for _, ev := range []*Evidence{handshake, download} {
			ev.Servers[0].Part = Part{Need: Urgent, Continued: true} // without a reading
			add(t, c, ev)
		}
		time.Sleep(time.Second)
		handshake.Servers[0].Continued = false
		add(t, c, handshake)
		for _, x := range k.told {
			replaces := x.Active || !x.Tentative
			if replaces && x.Destination != server {
				t.Errorf("the download was replaced by %+v", x)
			}
		}
	})
}

// The record of an ambiguous connection may lack the socket that the server of its entry has, so the review must not end that entry.
func TestAmbiguousConnectionIsNotEnded(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		k, download, handshake := halfClosedDownload(time.Second)
		k.entries[0].State, k.entries[0].Expires = established, DefaultTimeouts.TCP-time.Minute
		download.Servers[0].Sockets[0].Closed = false
		c := compare(t, tableOf(k, Route{Forward: ipvs.DirectRoute}))
		for _, ev := range []*Evidence{download, handshake} {
			ev.Servers[0].Continued = true // without a reading
			add(t, c, ev)
		}
		handshake.Servers[0].Continued = false
		add(t, c, handshake)
		for _, x := range k.told {
			if x.State != established || x.Destination != server {
				t.Errorf("the connection was replaced by %+v", x)
			}
		}
	})
}
