package resolve

import (
	"context"
	"errors"
	"log/slog"
	"net"
	"net/netip"
	"slices"
	"sync"
	"testing"
	"time"

	"golang.org/x/net/dns/dnsmessage"
)

// zone is a DNS server for one name.
type zone struct {
	mu        sync.Mutex
	addresses []string // empty: the name does not exist
	ttl       uint32
	asked     int
}

func (z *zone) set(addresses ...string) {
	z.mu.Lock()
	defer z.mu.Unlock()
	z.addresses = addresses
}

func (z *zone) respond(query []byte) []byte {
	z.mu.Lock()
	defer z.mu.Unlock()
	var m dnsmessage.Message
	if m.Unpack(query) != nil || len(m.Questions) != 1 {
		return nil
	}
	z.asked++
	m.Response, m.Authoritative, m.Additionals = true, true, nil
	q := m.Questions[0]
	for _, text := range z.addresses {
		a := netip.MustParseAddr(text)
		h := dnsmessage.ResourceHeader{Name: q.Name, Type: q.Type, Class: q.Class, TTL: z.ttl}
		switch {
		case a.Is4() && q.Type == dnsmessage.TypeA:
			m.Answers = append(m.Answers, dnsmessage.Resource{Header: h, Body: &dnsmessage.AResource{A: a.As4()}})
		case a.Is6() && q.Type == dnsmessage.TypeAAAA:
			m.Answers = append(m.Answers, dnsmessage.Resource{Header: h, Body: &dnsmessage.AAAAResource{AAAA: a.As16()}})
		}
	}
	if len(z.addresses) == 0 {
		m.RCode = dnsmessage.RCodeNameError
	}
	b, _ := m.Pack()
	return b
}

// serve serves the zone over UDP, and returns its address.
func (z *zone) serve(t *testing.T) string {
	t.Helper()
	c, err := net.ListenPacket("udp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { c.Close() })
	go func() {
		b := make([]byte, 4096)
		for {
			n, from, err := c.ReadFrom(b)
			if err != nil {
				return
			}
			c.WriteTo(z.respond(b[:n]), from)
		}
	}()
	return c.LocalAddr().String()
}

func TestLookup(t *testing.T) {
	z := &zone{ttl: 77}
	server := z.serve(t)
	for _, row := range []struct{ records, want []string }{
		{[]string{"192.0.2.2", "192.0.2.1"}, []string{"192.0.2.1", "192.0.2.2"}},
		{[]string{"2001:db8::1", "192.0.2.2"}, []string{"192.0.2.2"}},
		{[]string{"2001:db8::1"}, []string{"2001:db8::1"}},
	} {
		z.set(row.records...)
		got, ttl, err := lookupAt(t.Context(), "app.example.", server)
		if want := texts(got); err != nil || !slices.Equal(want, row.want) || ttl != 77*time.Second {
			t.Errorf("%v: got %v for %s, and %v", row.records, got, ttl, err)
		}
	}
	z.set()
	var missing *net.DNSError
	if _, _, err := lookupAt(t.Context(), "app.example.", server); !errors.As(err, &missing) || !missing.IsNotFound {
		t.Errorf("got %v for a name that does not exist", err)
	}
}

func texts(list []netip.Addr) (out []string) {
	for _, a := range list {
		out = append(out, a.String())
	}
	return out
}

func TestNamesAreResolvedAgain(t *testing.T) {
	z := &zone{ttl: 1}
	changed := make(chan struct{}, 100)
	r := New("", slog.New(slog.NewTextHandler(t.Output(), nil)), func() { changed <- struct{}{} })
	r.client = system(z.serve(t))
	ctx, stop := context.WithCancel(t.Context())
	z.set("192.0.2.1")
	r.Use(ctx, []string{"app.example."})
	r.Await(t.Context())
	expect := func(failed bool, want ...string) {
		t.Helper()
		for deadline := time.After(30 * time.Second); ; {
			got := r.Results()["app.example."]
			if slices.Equal(texts(got.Addresses), want) && (got.Err != nil) == failed {
				return
			}
			select {
			case <-changed:
			case <-deadline:
				t.Fatalf("got %+v, want %v", got, want)
			}
		}
	}
	expect(false, "192.0.2.1")
	z.set("192.0.2.1", "192.0.2.3")
	expect(false, "192.0.2.1", "192.0.2.3")
	z.set()
	expect(true, "192.0.2.1", "192.0.2.3") // known addresses are kept
	z.set("192.0.2.4")
	expect(false, "192.0.2.4")
	r.Use(ctx, nil)
	if got := r.Results(); len(got) != 0 {
		t.Errorf("got %v for names that are no longer in use", got)
	}
	stop()
	r.Wait()
}
