package fair

import (
	"net/netip"
	"slices"
	"testing"
)

func address(n int) netip.Addr { return netip.AddrFrom4([4]byte{10, 0, 0, byte(n)}) }

// occupied returns a queue whose only goroutine is busy until release is called.
func occupied() (q *Queue, release func()) {
	q, started, ended := New(1), make(chan bool), make(chan bool)
	q.Submit(address(0), func() { close(started); <-ended }, nil)
	<-started
	return q, func() { close(ended) }
}

func TestClientsTakeTurns(t *testing.T) {
	q, release := occupied()
	ran := make(chan int, 10)
	for _, client := range []int{1, 1, 1, 2, 3, 2} {
		j := q.Submit(address(client), func() { ran <- client }, nil)
		if client == 3 && !j.Cancel() {
			t.Error("a waiting job was not cancelled")
		}
	}
	release()
	if got := []int{<-ran, <-ran, <-ran, <-ran, <-ran}; !slices.Equal(got, []int{1, 2, 1, 2, 1}) {
		t.Errorf("got the order %v", got)
	}
}

func TestFullQueueAdmitsANewClient(t *testing.T) {
	q, release := occupied()
	defer release()
	dropped := make(chan bool, Total)
	submit := func(client int) bool { return q.Submit(address(client), func() {}, func() { dropped <- true }) != nil }
	for client := range Total / PerClient {
		n := 0
		for submit(client + 1) {
			n++
		}
		if n != PerClient {
			t.Fatalf("client %d has %d jobs, want %d", client, n, PerClient)
		}
	}
	if !submit(200) {
		t.Fatal("a new client was refused")
	}
	<-dropped
}
