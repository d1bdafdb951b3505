//go:build kernel

package faulttest

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"syscall"
	"testing"
)

// One of three voters serves the IPv4 and IPv6 VIPs through a hang and a lost link. After a restart, it waits for the operator.
func TestWithoutMajority(t *testing.T) {
	s := shapeOf(leaseMode, 9)
	s.keeps, s.noSpares = true, true
	c := newCluster(t, s)
	active, standby := c.roles(rand.New(rand.NewPCG(1, 0)))
	answers := func(want ...*host) {
		t.Helper()
		c.await(fmt.Sprint("replies from ", want), func(context.Context) error {
			for _, address := range []string{vip, vip6} {
				if got := c.watches[address].state().replied; !slices.Equal(got, want) {
					return fmt.Errorf("%v reply for %s", got, address)
				}
			}
			return nil
		})
	}
	prints := func(want string, args ...string) {
		t.Helper()
		c.await(want, func(context.Context) error {
			if _, text := active.drover("", args...); !strings.Contains(text, want) {
				return errors.New(text)
			}
			return nil
		})
	}
	standby.powerOff()
	answers(active)
	c.voters[2].kill()
	prints("without a majority (without_majority: keep)", "status")
	active.signal(syscall.SIGSTOP)
	answers()
	active.signal(syscall.SIGCONT)
	answers(active)
	active.unplug()
	prints("no carrier", "events")
	answers()
	c.must(c.world.Restore(active.name, ""))
	answers(active)

	active.restart()
	prints(":7946), and check that TCP and UDP reach the port; to serve without a majority, run: drover promote --alone", "status")
	answers()
	prints("exit status 0: green: "+active.name+" serves version", "promote", "--alone", "--for", "1h")
	answers(active)
	c.repair()
	c.converge()
}
