package agent

import (
	"fmt"
	"net"
	"testing"

	"github.com/drover-lb/drover/api/agentconf"
	"github.com/drover-lb/drover/realserver/keyfile"
)

func TestWebServerListensAtAnotherAddress(t *testing.T) {
	l, err := new(net.ListenConfig).Listen(t.Context(), "tcp", "127.0.0.2:0")
	if err != nil {
		t.Fatal(err)
	}
	site := fmt.Sprint("127.0.0.3:", l.Addr().(*net.TCPAddr).Port)
	s := webServer{keyfile.New(&agentconf.TicketsConfig{Path: t.TempDir() + "/keys", Site: site}, "")}
	if !s.Listens(t.Context()) {
		t.Error("the listener is not found")
	}
	if err := l.Close(); err != nil || s.Listens(t.Context()) {
		t.Errorf("a closed listener is found (%v)", err)
	}
}
