//go:build kernel && bench

package faulttest

import (
	"errors"
	"fmt"
	"io"
	"net/netip"
	"os"
	"os/exec"
	"strings"
	"testing"
	"time"
)

// TestBuckets prints the time of a packet and of a listing for the kernel's conn_tab_bits, with tables of up to -entries.
//
//test:bench-buckets
func TestBuckets(t *testing.T) {
	c := newNetwork(t, shape{})
	h := c.spares[0]
	h.powerOn()
	c.must(addAddress(h.machine, "eth0", netip.MustParseAddr(vip)))
	restore := exec.Command("ipvsadm", "-R")
	restore.Stdin = strings.NewReader(fmt.Sprintf("-A -t %s:%d -s rr\n-a -t %[1]s:%[2]d -r 10.0.1.3 -g\n", vip, firstFillerPort))
	c.must(h.machine.Start(restore))
	c.must(restore.Wait())
	for n := 1000; n <= *tableSize; n *= 10 {
		f := filler{port: firstFillerPort, count: n}
		c.fillers = []filler{f}
		c.must(errors.Join(f.send(h, flagSYN, flagACK), f.checkComplete(h)))
		time.Sleep(3 * time.Second) // newer kernels resize the table in the background
		packet, listing := c.fastest(func() error { return f.send(h, flagACK) })/time.Duration(n), "too slow"
		if n <= 100_000 || !listsSlowly() {
			listing = c.fastest(func() error { return h.machine.Do(readConnections) }).Round(time.Millisecond).String()
		}
		fmt.Printf("| %d bits | %d entries | packet: %s | listing: %s |\n", c.readNumber("/sys/module/ip_vs/parameters/conn_tab_bits", ""), n,
			packet, listing)
	}
}

// fastest repeats a function for a second, and returns its shortest duration.
func (c *cluster) fastest(f func() error) time.Duration {
	best := time.Hour
	for end := time.Now().Add(time.Second); time.Now().Before(end); {
		begin := time.Now()
		c.must(f())
		best = min(best, time.Since(begin))
	}
	return best
}

func readConnections() error {
	file, err := os.Open("/proc/thread-self/net/ip_vs_conn")
	if err != nil {
		return err
	}
	_, err = io.Copy(io.Discard, file)
	return errors.Join(err, file.Close())
}
