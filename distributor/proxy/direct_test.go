package proxy

import (
	"crypto/tls"
	"fmt"
	"io"
	"net"
	"net/netip"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/drover-lb/drover/internal/directreturn"
	"github.com/drover-lb/drover/internal/testutil/polltest"
)

func TestDirectNote(t *testing.T) {
	want := directNote{
		began: time.Unix(1, 2), preceding: 28, client: netip.MustParseAddrPort("[2001:db8::1]:50000"),
		listener: netip.MustParseAddrPort("[::]:443"), server: netip.MustParseAddrPort("[2001:db8::21]:8443"),
		pool: "web", route: "server_name=a.test", serverName: "a.test",
	}
	if got := decodeNote(want.encode()); got != want {
		t.Errorf("got %+v, want %+v", got, want)
	}
	want.route = strings.Repeat("x", 1000)
	if got := decodeNote(want.encode()); got.pool != want.pool || got.server != want.server || got.serverName != "" {
		t.Errorf("with a long route: got %+v", got)
	}
}

// scriptedAgent accepts a session, and passes each offer to answer. It keeps the sockets, as an agent that hangs would.
func scriptedAgent(t *testing.T, p *Proxy, answer func(c *directreturn.Conn, id uint64)) {
	path := filepath.Join(t.TempDir(), "agent")
	l, err := net.ListenUnix(directreturn.Network, &net.UnixAddr{Name: path})
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	_ = l.SetDeadline(time.Now().Add(time.Minute))
	go p.UseAgent(t.Context(), path, "test")
	accepted, err := l.AcceptUnix()
	if err != nil {
		t.Fatal(err)
	}
	go func() {
		c := directreturn.NewConn(accepted)
		defer c.Close()
		for {
			list, fds, err := c.Receive()
			if err != nil {
				return
			}
			for _, fd := range fds {
				defer unix.Close(fd)
			}
			if m := list[0]; m.Kind == directreturn.Offer {
				answer(c, m.ID)
			} else if m.Kind == directreturn.Query {
				c.Send(directreturn.Message{Kind: directreturn.Broken, ID: m.ID})
			}
		}
	}()
	polltest.Until(t, "the session has begun", p.agent.responds)
}

func TestDeclinedConnectionsAreRelayed(t *testing.T) {
	cert := certificate(t)
	for name, c := range map[string]struct {
		answer  func(*directreturn.Conn, uint64)
		reasons []string // any of them
	}{
		"no agent": {nil, []string{"no_agent"}},
		"the agent declines": {func(c *directreturn.Conn, id uint64) {
			c.Send(directreturn.Message{Kind: directreturn.Answer, ID: id, Reason: directreturn.MTU})
		}, []string{"mtu", "timeout"}},
		"the agent hangs": {func(*directreturn.Conn, uint64) {}, []string{"timeout"}},
	} {
		t.Run(name, func(t *testing.T) {
			port := listen(t, func(raw *net.TCPConn) {
				server := tls.Server(raw, &tls.Config{Certificates: []tls.Certificate{cert}})
				_, _ = io.Copy(server, server)
				_ = raw.Close()
			})
			p, at := serve(t, fmt.Sprintf(`{distributor: {threads: 1, socket: ""}, listeners: [{address: 127.0.0.1, port: PORT, protocol: tls}],
  pools: [{name: app, return: direct, port: %s, real_servers: [127.0.0.1]}], routes: [{pool: app}]}`, port))
			if c.answer != nil {
				scriptedAgent(t, p, c.answer)
			}
			raw, err := dial(at)
			if err != nil {
				t.Fatal(err)
			}
			defer raw.Close()
			client := tls.Client(raw, &tls.Config{InsecureSkipVerify: true})
			_, _ = io.WriteString(client, "echo")
			_ = raw.CloseWrite()
			if got, err := io.ReadAll(client); string(got) != "echo" || err != nil { // up to the server's FIN
				t.Errorf("got %q and %v", got, err)
			}
			counts, relayed := p.DirectReturns()[0], uint64(0)
			for _, why := range c.reasons {
				relayed += counts.Relayed[why]
			}
			if relayed != 1 || counts.Direct != 0 {
				t.Errorf("counted %+v, want one of %q", counts, c.reasons)
			}
		})
	}
}

const directFile = `{distributor: {threads: 1, socket: ""}, listeners: [{address: 127.0.0.1, port: PORT, protocol: tls}],
  pools: [{name: app, return: direct, port: %s, real_servers: [127.0.0.2, 127.0.0.3]}], routes: [{pool: app}]}`

func TestRelayedConnectionCountsOnce(t *testing.T) {
	p, at := serve(t, fmt.Sprintf(directFile, listen(t, func(*net.TCPConn) {}))) // both servers refuse
	raw, err := dial(at)
	if err != nil {
		t.Fatal(err)
	}
	defer raw.Close()
	if tls.Client(raw, &tls.Config{InsecureSkipVerify: true}).Handshake() == nil {
		t.Fatal("a server has responded")
	}
	if got := p.DirectReturns()[0].Relayed; got["no_agent"] != 1 {
		t.Errorf("counted %v", got)
	}
}

func TestSplicedConnectionsOutliveTheKey(t *testing.T) {
	p, _ := serve(t, strings.Replace(fmt.Sprintf(directFile, "1"), "return: direct", "return: relay", 1))
	fromAgent(p, directreturn.Message{Kind: directreturn.Adopt, ID: 1, Data: (&directNote{pool: "app"}).encode()})
	open := &p.agent.countsOf("app").open
	polltest.Until(t, "the connection is adopted", func() bool { return open.Load() == 1 })
	scriptedAgent(t, p, nil)
	polltest.Until(t, "the next agent has reported its end", func() bool { return open.Load() == 0 })
}

func TestAdoptedConnectionCountsForALateMember(t *testing.T) {
	file := fmt.Sprintf(directFile, "1")
	p, at := serve(t, file)
	note := directNote{pool: "app", server: netip.MustParseAddrPort("127.0.0.4:1")}
	fromAgent(p, directreturn.Message{Kind: directreturn.Adopt, ID: 1, Data: note.encode()})
	reloadAt(t, p, at, strings.Replace(file, "127.0.0.3", "127.0.0.4", 1))
	active := func() int { return p.current().pools[0].Active(1) }
	if active() != 1 {
		t.Errorf("the server has %d connections, want 1", active())
	}
	fromAgent(p, directreturn.Message{Kind: directreturn.Closed, ID: 1})
	polltest.Until(t, "the connection has ended", func() bool { return active() == 0 })
}

// fromAgent delivers a message in the event loop that reads the agent's socket.
func fromAgent(p *Proxy, m directreturn.Message) {
	done := make(chan struct{})
	p.workers[0].Do(func() {
		p.agent.dispatch([]directreturn.Message{m}, p.workers)
		close(done)
	})
	<-done
}
