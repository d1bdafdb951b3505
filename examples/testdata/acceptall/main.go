// Command acceptall attaches a BPF program that accepts every packet of eth0, before all other programs. Its argument is tcx or tc. It
// simulates applications such as Cilium, and must only run on a host of a lab.
package main

import (
	"fmt"
	"log"
	"os"
	"time"

	"github.com/vishvananda/netlink"

	"github.com/drover-lb/drover/internal/host/tcfilter/filtertest"
)

// fatal ends the process where a test would fail.
type fatal struct{}

// cleanups keeps the BPF links from being closed by the garbage collector.
var cleanups []func()

func (fatal) Helper()           {}
func (fatal) Cleanup(f func())  { cleanups = append(cleanups, f) }
func (fatal) Fatal(args ...any) { log.Fatal(args...) }
func (fatal) Skip(args ...any)  { log.Fatal(args...) }

func main() {
	l, err := netlink.LinkByName("eth0")
	if err != nil {
		log.Fatal(err)
	}
	if os.Args[1] == "tcx" {
		filtertest.AcceptWithTCX(fatal{}, l)
	} else {
		filtertest.AcceptWithTC(fatal{}, l)
	}
	fmt.Println("attached")
	time.Sleep(time.Hour)
}
