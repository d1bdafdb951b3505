package directreturn

import (
	"errors"
	"io"
	"net"
	"path/filepath"
	"testing"

	"golang.org/x/sys/unix"
)

func connect(t *testing.T) (distributor, agent *Conn) {
	path := filepath.Join(t.TempDir(), "s")
	if _, err := Dial(path); !errors.Is(err, unix.ENOENT) {
		t.Fatalf("without an agent: %v", err)
	}
	l, err := net.ListenUnix(Network, &net.UnixAddr{Name: path, Net: Network})
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	distributor, err = Dial(path)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(distributor.Close)
	accepted, err := l.AcceptUnix()
	if err != nil {
		t.Fatal(err)
	}
	agent = NewConn(accepted)
	t.Cleanup(agent.Close)
	return distributor, agent
}

func TestSession(t *testing.T) {
	distributor, agent := connect(t)
	if list, err := distributor.TryReceive(); list != nil || err != nil {
		t.Fatalf("an empty socket returned %v, %v", list, err)
	}
	go distributor.Offer(Message{Kind: Offer, ID: 7}, unix.Stdout, unix.Stderr)
	list, fds, err := agent.Receive()
	if err != nil || len(list) != 1 || list[0].ID != 7 || len(fds) != 2 {
		t.Fatalf("the offer arrived as %v, %v, %v", list, fds, err)
	}
	for _, fd := range fds {
		if flags, _ := unix.FcntlInt(uintptr(fd), unix.F_GETFD, 0); flags != unix.FD_CLOEXEC {
			t.Error("child processes would inherit an offered socket")
		}
		_ = unix.Close(fd)
	}

	sent := 0
	for distributor.Send(Message{Kind: Query}) == 1 { // a full socket must not block
		sent++
	}
	for range sent {
		if _, _, err := agent.Receive(); err != nil {
			t.Fatal(err)
		}
	}

	agent.Send(Message{Kind: Answer, ID: 7})
	agent.Close()
	if list, err := distributor.TryReceive(); err != nil || len(list) != 1 || list[0].Kind != Answer {
		t.Fatalf("the answer arrived as %v, %v", list, err)
	}
	if _, err := distributor.TryReceive(); !errors.Is(err, io.EOF) {
		t.Fatalf("after the agent has closed the session: %v", err)
	}
	distributor.Close()
	if distributor.Watch(func(int) error { return nil }) == nil {
		t.Error("a closed socket can be watched")
	}
}
