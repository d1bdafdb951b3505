package configcheck

import (
	"fmt"
	"net"
	"net/http"
	"path/filepath"
	"testing"
)

func TestDirectorsThatRespectTheFirewall(t *testing.T) {
	for shortcuts, want := range map[string]bool{
		``:               true,
		`{"node": "d1"}`: false,
		`{"node": "d2"}`: true,
		`{"node": "d1", "respects_firewall": true}`: true,
	} {
		socket := filepath.Join(t.TempDir(), "s")
		if respectsFirewall(socket) {
			t.Error("a director that does not run respects the firewall")
		}
		l, err := net.Listen("unix", socket)
		if err != nil {
			t.Fatal(err)
		}
		server := http.Server{Handler: http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
			w.Header().Set("Content-Type", "application/json")
			fmt.Fprintf(w, `{"node": "d1", "shortcuts": [%s]}`, shortcuts)
		})}
		go func() { _ = server.Serve(l) }() // it ends with Close
		if got := respectsFirewall(socket); got != want {
			t.Errorf("shortcuts [%s]: %t, want %t", shortcuts, got, want)
		}
		_ = server.Close()
	}
}
