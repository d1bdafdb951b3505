package exhausted

import (
	"errors"
	"fmt"
	"net"
	"testing"

	"golang.org/x/sys/unix"
)

func TestIs(t *testing.T) {
	var d net.Dialer
	_, refused := d.DialContext(t.Context(), "tcp", "127.0.0.1:1")
	for _, x := range []struct {
		err  error
		want bool
	}{
		{nil, false},
		{refused, false},
		{errors.New("no answer within 2s"), false},
		{unix.EMFILE, true},
		{fmt.Errorf("failed to make a socket: %w", unix.ENFILE), true},
		{&net.OpError{Op: "dial", Err: unix.EADDRNOTAVAIL}, true},
		{fmt.Errorf("the check: %w", &Error{errors.New("no port")}), true},
	} {
		if got := Is(x.err); got != x.want {
			t.Errorf("%v: %v", x.err, got)
		}
	}
}
