package proxy

import (
	"fmt"
	"net"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/drover-lb/drover/internal/directreturn"
	"github.com/drover-lb/drover/internal/testutil/polltest"
)

func TestAgentReachesEveryLoopInEverySession(t *testing.T) {
	const threads = 3
	p, _ := serve(t, strings.Replace(fmt.Sprintf(directFile, "443"), "threads: 1", fmt.Sprint("threads: ", threads), 1))
	path := filepath.Join(t.TempDir(), "agent")
	l, err := net.ListenUnix(directreturn.Network, &net.UnixAddr{Name: path})
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	go p.UseAgent(t.Context(), path, "test")
	note := (&directNote{began: time.Now(), pool: "app"}).encode()
	for _, session := range []struct {
		kind directreturn.Kind
		open int64
	}{{directreturn.Adopt, threads}, {directreturn.Closed, 0}} {
		accepted, err := l.AcceptUnix()
		if err != nil {
			t.Fatal(err)
		}
		c := directreturn.NewConn(accepted)
		for loop := range uint64(threads) {
			c.Send(directreturn.Message{Kind: session.kind, ID: loop<<1 | 1, Data: note})
		}
		polltest.Until(t, "every loop has its message", func() bool { return p.DirectReturns()[0].Open == session.open })
		c.Close()
	}
}
