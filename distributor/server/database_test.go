package server

import (
	"bufio"
	"context"
	"fmt"
	"net"
	"net/http"
	"os/exec"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/drover-lb/drover/api"
	"github.com/drover-lb/drover/internal/testutil/nettest"
	"github.com/drover-lb/drover/internal/testutil/polltest"
	"github.com/drover-lb/drover/internal/testutil/tooltest"
)

// redisSession is a connection that sends inline commands with one-line replies.
type redisSession struct {
	net.Conn
	replies *bufio.Reader
}

func dialRedis(at string) (*redisSession, error) {
	c, err := net.Dial("tcp", at)
	return &redisSession{c, bufio.NewReader(c)}, err
}

func (s *redisSession) do(command string) (string, error) {
	_ = s.SetDeadline(time.Now().Add(time.Minute))
	if _, err := fmt.Fprintf(s, "%s\r\n", command); err != nil {
		return "", err
	}
	line, err := s.replies.ReadString('\n')
	return strings.TrimSpace(line), err
}

// database is a Redis server with a status port, as a cluster manager has. It accepts writes in any role, so that a
// misdirected write shows.
type database struct {
	t                   *testing.T
	address, statusPort string
	primary             atomic.Bool
}

func startDatabase(t *testing.T, statusHost string) *database {
	program := tooltest.Path(t, "redis-server")
	at := nettest.Free(t)
	cmd := exec.CommandContext(t.Context(), program,
		"--bind", "127.0.0.1", "--port", fmt.Sprint(at.Port()), "--save", "", "--dir", t.TempDir())
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = cmd.Wait() })
	d := &database{t: t, address: at.String()}
	polltest.Until(t, "Redis responds", func() bool { return d.do("PING") == "+PONG" })
	l := nettest.Listen(t, "tcp", statusHost+":0")
	d.statusPort = nettest.Port(l)
	go func() {
		_ = http.Serve(l, http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
			if !d.primary.Load() {
				w.WriteHeader(http.StatusServiceUnavailable)
			}
		}))
	}()
	return d
}

func (d *database) do(command string) string {
	s, err := dialRedis(d.address)
	if err != nil {
		return ""
	}
	defer func() { _ = s.Close() }()
	reply, _ := s.do(command)
	return reply
}

func (d *database) writes() string { return d.do("INCRBY writes 0") }

// write increments a counter through the distributor until ctx ends. It reconnects after perSession writes, and after errors.
func write(ctx context.Context, at string, perSession int, attempts *atomic.Int64) {
	for ctx.Err() == nil {
		s, err := dialRedis(at)
		attempts.Add(1)
		for n := 0; err == nil && n < perSession && ctx.Err() == nil; n++ {
			_, err = s.do("INCR writes")
			attempts.Add(1)
		}
		if s.Conn != nil {
			_ = s.Close()
		}
		time.Sleep(time.Millisecond) // limits the use of ports
	}
}

// The primary moves under writes from long and short sessions. A server gets no write unless it is the first one whose check succeeds.
func TestExampleOfDatabaseSwitchover(t *testing.T) {
	dbs := []*database{startDatabase(t, "127.0.0.1"), startDatabase(t, "127.0.0.1"), startDatabase(t, "127.0.0.3")}
	dir, at := t.TempDir(), nettest.Free(t)
	replacements := []string{"5000", fmt.Sprint(at.Port()), "10.0.1.33", "127.0.0.3", "500ms", "50ms, timeout: 30s"}
	for i, d := range dbs {
		replacements = append(replacements, fmt.Sprintf("10.0.0.3%d:5432", i+1), d.address, fmt.Sprint(8008+i), d.statusPort)
	}
	var attempts atomic.Int64
	var writers sync.WaitGroup
	ctx, stop := context.WithCancel(t.Context())
	defer writers.Wait()
	defer stop()
	for _, perSession := range []int{1, 1 << 60} {
		writers.Go(func() { write(ctx, at.String(), perSession, &attempts) })
	}
	start(t, example(t, "distributor-pools.md", "database.yaml", dir, replacements...))
	client, _ := api.NewClient(dir + "/s")
	counts := []string{":0", ":0", ":0"} // of the servers that must not get writes
	for _, up := range [][]int{{}, {0}, {}, {1, 2}, {2}, {}, {0}} {
		for i, d := range dbs { // in order, because a backup that passes first keeps its sessions
			d.primary.Store(slices.Contains(up, i))
			polltest.Until(t, fmt.Sprint("the checks find ", up), func() bool {
				var s api.Distributor
				if client.Do(ctx, "GET", "/v1/status", nil, &s) != nil {
					return false
				}
				x := s.Pools[0].Servers[i]
				return (x.State == "up") == slices.Contains(up, i) && (x.State == "up" || x.Active == 0)
			})
		}
		for i, d := range dbs {
			if counts[i] == "" { // the previous primary, whose connections are closed now
				polltest.Until(t, "it has read all data", func() bool { return d.do("CLIENT KILL TYPE normal") == ":0" })
				counts[i] = d.writes()
			}
		}
		if len(up) > 0 {
			polltest.Until(t, "the new primary gets writes", func() bool { return dbs[up[0]].writes() != counts[up[0]] })
			counts[up[0]] = ""
		}
		goal := attempts.Load() + 200
		polltest.Until(t, "clients have tried more writes", func() bool { return attempts.Load() > goal })
		for i, d := range dbs {
			if got := d.writes(); counts[i] != "" && got != counts[i] {
				t.Fatalf("while the checks of %v succeed, the writes of server %d rise from %s to %s", up, i, counts[i], got)
			}
		}
	}
}
