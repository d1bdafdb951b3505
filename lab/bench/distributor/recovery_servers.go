package main

import (
	"net"
	"time"

	"github.com/drover-lb/drover/internal/testutil/nettest/apptest"
)

// application is a server of a pool.
type application struct {
	*apptest.Server
	address string
}

func (a *application) start() error {
	ln, err := net.Listen("tcp", a.address)
	if err == nil {
		a.Start(ln)
	}
	return err
}

// suffer injects a fault for a time.
func (a *application) suffer(f apptest.Fault, d time.Duration) {
	defer a.Inject(f)()
	time.Sleep(d)
}
