package conntable

import (
	"context"
	"fmt"
	"io"
	"net/netip"
	"slices"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/drover-lb/drover/ipvs"
)

// slowKernel lists entries of another client, one every 10 ms; with size 0 endlessly.
type slowKernel struct {
	recorder
	size     int
	listings atomic.Int32
}

func (k *slowKernel) ConnectionOrigins(_ context.Context, f func(ipvs.Connection, bool) error) (err error) {
	k.listings.Add(1)
	for i := 0; err == nil && (i < k.size || k.size == 0); i++ {
		time.Sleep(10 * time.Millisecond)
		err = f(ipvs.Connection{Protocol: ipvs.TCP, Client: nthClient(i), Virtual: vip, Destination: server, State: halfClosed}, true)
	}
	return err
}

func nthClient(i int) netip.AddrPort {
	return netip.AddrPortFrom(netip.AddrFrom4([4]byte{198, 18, byte(i >> 16), byte(i >> 8)}), uint16(1024+i%256))
}

func tableOf(k Kernel, r Route) *Table {
	return &Table{Kernel: k, Reader: NewReader(k), Route: func(Entry) (Route, bool) { return r, true },
		Holds: func(netip.Addr) bool { return true }}
}

func compare(t *testing.T, table *Table) *Comparison {
	if _, ok := table.Kernel.(*slowKernel); ok {
		t.Cleanup(func() { time.Sleep(time.Second) }) // in a bubble: the reader ends with its next batch
	}
	return NewComparison(t.Context(), func() *Table { return table }, func() error { return nil }, true)
}

func add(t *testing.T, c *Comparison, ev *Evidence) {
	t.Helper()
	if _, err := c.Add(ev); err != nil {
		t.Fatal(err)
	}
}

func TestAddingNeedsNoReading(t *testing.T) {
	agent := func(need Need, idle time.Duration, at netip.Addr) *Evidence {
		ev := socketIdleFor(idle)
		ev.Servers[0].Part, ev.Servers[0].Addresses[0] = Part{Need: need, More: true}, at
		return ev
	}
	director := func(held bool, state string) *Evidence {
		l := DirectorList{Part: Part{Need: Urgent}, Asked: time.Now(), Entries: []Entry{{Protocol: ipvs.TCP, Client: client, Virtual: vip,
			Destination: server, State: state, Last: time.Now().Add(-time.Minute)}}}
		if held {
			l.Held = map[netip.Addr]time.Time{vip.Addr(): l.Asked}
		}
		return &Evidence{Directors: []DirectorList{l}}
	}
	synctest.Test(t, func(t *testing.T) {
		a, b := server.Addr(), server.Addr().Next()
		idle, busy, elsewhere := agent(Urgent, time.Minute, a), agent(Urgent, time.Second, a), agent(Urgent, 10*time.Second, b)
		for name, tc := range map[string]struct {
			chunks []*Evidence
			want   string
		}{
			"an idle socket, once":       {[]*Evidence{idle, idle}, "ESTABLISHED 11;"},
			"a busy socket":              {[]*Evidence{busy, busy}, "SYN_RECV 11;ESTABLISHED 11;"},
			"a server that has returned": {[]*Evidence{idle, agent(Returned, time.Minute, a)}, "ESTABLISHED 11;ESTABLISHED 11;"},
			"a reused port":              {[]*Evidence{idle, elsewhere}, "ESTABLISHED 11;ESTABLISHED 12;"},
			"in the other order":         {[]*Evidence{elsewhere, idle}, "ESTABLISHED 12;"},
			"a routine list":             {[]*Evidence{agent(Routine, time.Minute, a)}, ""},
			"the last holder":            {[]*Evidence{director(true, established)}, "ESTABLISHED 11;"},
			"closed there":               {[]*Evidence{director(true, halfClosed)}, ""},
			"another standby":            {[]*Evidence{director(false, established)}, ""},
		} {
			k, began := new(slowKernel), time.Now()
			c, got := compare(t, tableOf(k, Route{})), ""
			for _, ev := range tc.chunks {
				add(t, c, ev)
			}
			for _, x := range k.told {
				got += fmt.Sprintf("%s %d;", x.State, x.Destination.Addr().As4()[3])
			}
			if got != tc.want || got != "" && time.Since(began) > takeoverPatience {
				t.Errorf("%s: got %q after %s, want %q", name, got, time.Since(began), tc.want)
			}
		}
	})
}

// The entry is half closed, and belongs to the first server. A second server has an open socket for the same client port.
func TestHalfClosedEntryGoesToTheNewerSocket(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		first, second := server.Addr(), server.Addr().Next()
		list := func(at netip.Addr, idle time.Duration) *Evidence {
			ev := socketIdleFor(idle)
			ev.Servers[0].Addresses[0], ev.Servers[0].Sockets[0].Closed = at, at == first
			return ev
		}
		downloading, over, open := list(first, time.Millisecond), list(first, time.Minute), list(second, 8*time.Second)
		for name, tc := range map[string]struct {
			lists []*Evidence
			want  netip.Addr
		}{
			"a download":            {[]*Evidence{downloading, open}, first},
			"in the other order":    {[]*Evidence{open, downloading}, first},
			"with further lists":    {[]*Evidence{open, downloading, open}, first},
			"an earlier connection": {[]*Evidence{open, over}, second},
		} {
			k := new(recorder)
			k.entries = []ipvs.Connection{{Protocol: ipvs.TCP, Client: client, Virtual: vip, Destination: server,
				State: halfClosed, Expires: DefaultTimeouts.TCPFin}}
			c := compare(t, tableOf(k, Route{Forward: ipvs.DirectRoute}))
			for _, ev := range tc.lists {
				add(t, c, ev)
				for _, x := range k.told {
					k.entries[0] = x.Connection
				}
			}
			if got := k.entries[0].Destination.Addr(); got != tc.want {
				t.Errorf("%s: got %s, want %s; sent %+v", name, got, tc.want, k.told)
			}
		}
	})
}

// Only a complete list ends connections, and exactly those that none of its chunks has.
func TestListInChunks(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const entries, gone = 20_000, 7
		k, ev := new(recorder), socketIdleFor(time.Minute)
		var sockets []Socket
		for i := range entries {
			k.entries = append(k.entries, ipvs.Connection{Protocol: ipvs.TCP, Client: nthClient(i), Virtual: vip, Destination: server,
				State: established, Expires: 14 * time.Minute})
			sockets = append(sockets, Socket{Client: nthClient(i), Local: vip, Idle: time.Minute})
		}
		c, l := compare(t, tableOf(k, Route{Forward: ipvs.DirectRoute})), &ev.Servers[0]
		for l.Sockets = range slices.Chunk(sockets[gone:], 8000) {
			if len(k.told) > 0 {
				t.Fatalf("before the end of the list: %+v", k.told[0])
			}
			l.Continued, l.More = l.More, len(l.Sockets) == 8000
			add(t, c, ev)
			if _, err := c.Settle(false); err != nil {
				t.Fatal(err)
			}
		}
		if len(k.told) != gone || k.told[gone-1].Client != nthClient(gone-1) || k.told[0].State != ended {
			t.Errorf("%d corrections, want %d", len(k.told), gone)
		}
	})
}

// Callers share readings, which take half of a CPU at most, and are followed by a rest unless they are urgent.
func TestReaderKeepsItsShare(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const cost = 10 * time.Second
		k := &slowKernel{size: 1000}
		r := NewReader(k)
		read := func(urgent bool) time.Duration {
			began, n := time.Now(), 0
			if _, err := r.Read(t.Context(), urgent, func(list []Entry) error { n += len(list); return nil }); err != nil || n != k.size {
				t.Errorf("%d entries, %v", n, err)
			}
			return time.Since(began).Round(cost)
		}
		if first, urgent := read(false), read(true); first != 2*cost || urgent != 2*cost {
			t.Errorf("the first reading takes %s, an urgent one %s", first, urgent)
		}
		go read(false)
		if took := read(false); took != (restFactor+2)*cost || k.listings.Load() != 3 {
			t.Errorf("two routine readings take %s; %d listings in all", took, k.listings.Load())
		}
	})
}

func TestUrgentReadingBeginsAtOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r, routine := NewReader(&slowKernel{size: 1000}), make(chan error)
		go func() {
			_, err := r.Read(t.Context(), false, func([]Entry) error { return nil })
			routine <- err
		}()
		time.Sleep(5 * time.Second)
		began := time.Now()
		if _, err := r.Read(t.Context(), true, func([]Entry) error { return io.EOF }); err != io.EOF || time.Since(began) > time.Second {
			t.Errorf("the first entries arrived after %s: %v", time.Since(began), err)
		}
		if err := <-routine; err != nil {
			t.Errorf("the routine reading: %v", err)
		}
	})
}

func TestReplacedTemplatesAreIgnored(t *testing.T) {
	valid := ipvs.Connection{Protocol: ipvs.TCP, Client: netip.AddrPortFrom(client.Addr(), 0), Virtual: vip, Destination: server}
	replaced := valid
	replaced.Destination = netip.AddrPortFrom(server.Addr().Next(), 0xffff)
	var got []Entry
	_, err := NewReader(listing{entries: []ipvs.Connection{valid, replaced}}).Read(t.Context(), true, func(list []Entry) error {
		got = append(got, list...)
		return nil
	})
	if err != nil || len(got) != 1 || got[0].Destination != server {
		t.Errorf("%+v, %v", got, err)
	}
}

// Routine comparisons must not keep a template alive that has expired at its holder.
func TestTemplatesComeFromTheHolder(t *testing.T) {
	held, ignored := map[netip.Addr]time.Time{vip.Addr(): time.Now()}, map[netip.Addr]bool{vip.Addr(): true}
	for name, tc := range map[string]struct {
		list DirectorList
		sent int
	}{
		"the holder":                    {DirectorList{Held: held}, 1},
		"another director":              {DirectorList{}, 0},
		"the same, after a move":        {DirectorList{Part: Part{Need: Urgent}}, 1},
		"a standby of this one's group": {DirectorList{Part: Part{Need: Urgent}, Ignored: ignored}, 0},
	} {
		k, mark := new(recorder), netip.MustParseAddrPort("0.0.0.7:0")
		tc.list.Entries = []Entry{{Client: netip.AddrPortFrom(client.Addr(), 0), Virtual: mark, Destination: server, State: "ASSURED"}}
		add(t, compare(t, tableOf(k, Route{VIP: vip.Addr(), Persistence: time.Minute})), &Evidence{Directors: []DirectorList{tc.list}})
		if len(k.told) != tc.sent {
			t.Errorf("%s: sent %+v", name, k.told)
		}
	}
}

// A UDP flow of a server that is not in the table only stays if the holder has it.
func TestFlowsOfRemovedServerExpire(t *testing.T) {
	for atHolder, want := range []int{1, 0} {
		k := &recorder{listing: listing{entries: []ipvs.Connection{{Protocol: ipvs.UDP, Client: client, Virtual: vip, Destination: server,
			State: "UDP", Expires: time.Minute}}}}
		table := tableOf(k, Route{})
		table.Route = func(Entry) (Route, bool) { return Route{NoServer: true}, false }
		c, flows := compare(t, table), []Entry{{Protocol: ipvs.UDP, Client: client, Virtual: vip, Destination: server}}
		add(t, c, &Evidence{Directors: []DirectorList{{Entries: flows[:atHolder], Held: map[netip.Addr]time.Time{vip.Addr(): time.Now()}}}})
		if _, err := c.Settle(false); err != nil || len(k.told) != want || want > 0 && k.told[0].Expires != time.Second {
			t.Errorf("with %d at the holder: sent %+v, %v", atHolder, k.told, err)
		}
	}
}

// One list is enough to replace a template, even if it arrives before the reading. It says nothing about TCP connections.
func TestTemplateArrivesBeforeReading(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		right := Entry{Protocol: ipvs.TCP, Client: netip.AddrPortFrom(client.Addr(), 0), Virtual: vip, State: "ASSURED",
			Destination: netip.MustParseAddrPort("10.0.0.12:80")}
		k := &recorder{listing: listing{entries: []ipvs.Connection{
			{Protocol: ipvs.TCP, Client: right.Client, Virtual: vip, Destination: server, State: right.State},
			{Protocol: ipvs.TCP, Client: client, Virtual: vip, Destination: server, State: established},
		}}}
		table := tableOf(k, Route{VIP: vip.Addr(), Persistence: time.Minute})
		table.Holds = func(netip.Addr) bool { return false }
		c, got := compare(t, table), ""
		add(t, c, &Evidence{Directors: []DirectorList{{Part: Part{Need: Urgent, Continued: true}, WithoutTCP: true, Entries: []Entry{right},
			Held: map[netip.Addr]time.Time{vip.Addr(): time.Now()}}}})
		result, err := c.Settle(false)
		for _, x := range k.told {
			got += fmt.Sprint(x.Destination == right.Destination, x.Expires.Truncate(time.Second), ";")
		}
		if got != "true 1m0s;true 1s;true 1m0s;" || !result.Again || err != nil {
			t.Errorf("sent %s %+v, %v", got, result, err)
		}
	})
}

// patientKernel has a timeout that was raised by hand.
type patientKernel struct{ listing }

func (patientKernel) Timeouts(context.Context) (ipvs.Timeouts, error) {
	return ipvs.Timeouts{TCP: 2 * time.Hour, TCPFin: time.Minute, UDP: time.Minute}, nil
}

func TestLongestTimeout(t *testing.T) {
	r := NewReader(patientKernel{})
	if _, err := r.Read(t.Context(), true, func([]Entry) error { return nil }); err != nil || r.LongestTimeout() != 2*time.Hour {
		t.Errorf("got %v, %v", r.LongestTimeout(), err)
	}
}

func TestListOfHolder(t *testing.T) {
	open := []Entry{{Protocol: ipvs.TCP, Client: client, Virtual: vip, Destination: server, State: established,
		Last: time.Now().Add(-time.Hour)}}
	for name, tc := range map[string]struct {
		own, want string
		list      DirectorList
	}{
		"it lacks a connection":           {established, ended, DirectorList{}},
		"it may have skipped it":          {established, "", DirectorList{Inexact: true}},
		"the port was reused":             {halfClosed, established, DirectorList{Entries: open}},
		"the server has reported the end": {ended, "", DirectorList{Entries: open}},
	} {
		k := &recorder{listing: listing{entries: []ipvs.Connection{{Protocol: ipvs.TCP, Client: client, Virtual: vip, Destination: server,
			State: tc.own, Expires: time.Minute}}}}
		c, got := compare(t, tableOf(k, Route{})), ""
		tc.list.Held = map[netip.Addr]time.Time{vip.Addr(): time.Now()}
		add(t, c, &Evidence{Directors: []DirectorList{tc.list}})
		_, err := c.Settle(false)
		for _, x := range k.told {
			got += x.State
		}
		if got != tc.want || err != nil {
			t.Errorf("%s: sent %q, want %q: %v", name, got, tc.want, err)
		}
	}
}

// closingKernel has scheduled a connection that ends between its listing and its message.
type closingKernel struct{ scheduler }

func (k *closingKernel) Tell(ctx context.Context, d ipvs.Daemon, list []ipvs.Synced, own bool) error {
	k.entries[0].State = halfClosed
	return k.scheduler.Tell(ctx, d, list, own)
}

func TestBroadcastRevivesNothing(t *testing.T) {
	copied, closing := new(recorder), new(closingKernel)
	copied.entries = []ipvs.Connection{{Protocol: ipvs.TCP, Client: client, Virtual: vip, Destination: server, State: established,
		Expires: DefaultTimeouts.TCP}}
	closing.entries = slices.Clone(copied.entries)
	for _, k := range []Kernel{copied, closing} {
		if err := tableOf(k, Route{}).Broadcast(t.Context(), time.Now().Add(-time.Second)); err != nil {
			t.Fatal(err)
		}
	}
	if len(copied.told) != 0 || len(closing.told) != 2 || closing.told[1].State != halfClosed {
		t.Errorf("for a copy: %+v; for a connection that ends meanwhile: %+v", copied.told, closing.told)
	}
}

// A connection that this kernel may have opened and closed since the takeover is only added if a reading lacks it.
func TestLastHolderRevivesNoNewConnection(t *testing.T) {
	for name, tc := range map[string]struct {
		echo, read bool
		last       time.Duration // after the takeover
		sent       int
	}{
		"an echo":                    {true, false, time.Second, 0},
		"that the kernel lacks":      {true, true, time.Second, 1},
		"older than the takeover":    {true, false, -time.Second, 1},
		"scheduled during the relay": {false, false, time.Second, 1},
	} {
		synctest.Test(t, func(t *testing.T) {
			k, until := new(slowKernel), time.Now()
			if tc.read {
				k.size = 1
			}
			e := Entry{Protocol: ipvs.TCP, Client: client, Virtual: vip, Destination: server, State: established, Last: until.Add(tc.last),
				Echo: tc.echo}
			l := DirectorList{Part: Part{Need: Urgent}, Entries: []Entry{e}, Held: map[netip.Addr]time.Time{vip.Addr(): until}}
			add(t, compare(t, tableOf(k, Route{})), &Evidence{Directors: []DirectorList{l}})
			if len(k.told) != tc.sent {
				t.Errorf("%s: sent %+v", name, k.told)
			}
		})
	}
}

// A handshake that began at the last holder may have become a closed connection here, unless a later reading still shows it.
func TestHandshakeIsOnlyCompletedAfterAReading(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		k := new(recorder)
		c, held := compare(t, tableOf(k, Route{})), map[netip.Addr]time.Time{vip.Addr(): time.Now()}
		list := func(state string, age time.Duration, read bool) (again bool) {
			e := Entry{Protocol: ipvs.TCP, Client: client, Virtual: vip, Destination: server, State: state, Last: time.Now().Add(-age)}
			l := DirectorList{Part: Part{Need: Urgent, Continued: !read}, Entries: []Entry{e}, Held: held}
			result, err := c.Add(&Evidence{Directors: []DirectorList{l}})
			if err != nil {
				t.Fatal(err)
			}
			return result.Again
		}
		list(opening, 0, true)
		if !list(established, time.Second, false) || len(k.told) != 1 {
			t.Errorf("added since the reading: sent %+v", k.told)
		}
		k.entries = []ipvs.Connection{k.told[0].Connection}
		list(opening, 0, true)
		if !list(established, 0, false) || len(k.told) != 1 {
			t.Errorf("completed since the reading: sent %+v", k.told)
		}
		if list(established, 0, true) || len(k.told) != 2 {
			t.Errorf("with a current reading: sent %+v", k.told)
		}
	})
}
