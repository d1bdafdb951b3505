//go:build kernel

package faulttest

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/drover-lb/drover/lab/probe"
)

// patience limits every wait. It is long, as the machine may be busy.
const patience = time.Minute

// await polls a condition. If it is not met in time, await adds the status of all directors to the timeline, and fails the test.
func (c *cluster) await(what string, condition func(context.Context) error) {
	c.t.Helper()
	for end := time.Now().Add(patience); ; time.Sleep(100 * time.Millisecond) {
		for _, h := range c.members {
			h.checkAlive()
		}
		err := condition(c.ctx)
		if err == nil {
			return
		}
		if time.Now().After(end) {
			for _, h := range c.directors() {
				_, text := h.drover("", "status")
				c.log.logf("test", "%s", text)
			}
			c.t.Fatalf("timed out waiting for %s: %v", what, err)
		}
	}
}

// watchARP sends ARP requests for a VIP until the test ends, and fails it if two hosts reply to one.
func (c *cluster) watchARP(vip string, observe func(replied []*host, changed bool)) {
	hosts := map[string]*host{}
	for _, h := range slices.Concat(c.members, c.spares) {
		hosts[h.machine.MACs[0].String()] = h
	}
	cmd := exec.CommandContext(c.ctx, filepath.Join(c.programs, "drover-lab"), "probe", "arp", "--address", vip, "--every", "40ms")
	cmd.Stderr = &logWriter{timeline: c.log, source: "arp"}
	events, err := cmd.StdoutPipe()
	c.must(err)
	c.must(c.world.Machine("observer").Start(cmd))
	done := make(chan struct{})
	c.t.Cleanup(func() { <-done })
	go func() {
		defer close(done)
		var previous []*host
		err := probe.ReadEvents(events, func(e probe.Event) {
			var replied []*host
			for _, mac := range e.Answered {
				replied = append(replied, hosts[mac])
			}
			changed := !slices.Equal(replied, previous)
			if changed && (len(replied) > 1 || len(replied) == 1 && !replied[0].director) {
				c.t.Errorf("at %.2f, %v replied to one ARP request for %s", c.log.now().Seconds(), replied, vip)
			}
			observe(replied, changed)
			previous = replied
		})
		if err = errors.Join(err, cmd.Wait()); c.ctx.Err() == nil {
			c.t.Errorf("the ARP probe has exited: %v", err)
		}
	}()
}

func (c *cluster) observe(replied []*host, changed bool) {
	c.requests.Add(1)
	if !changed {
		return
	}
	c.log.logf("arp", "replies from %v", replied)
	if len(replied) == 0 {
		c.holder.Store(nil)
		return
	}
	c.holder.Store(replied[0])
}

// checkService returns an error unless a director has the VIP, and a client reaches the pool through it.
func (c *cluster) checkService(ctx context.Context) error {
	if !slices.Contains(c.members, c.holder.Load()) {
		return errors.New("no member replies to ARP requests for the VIP")
	}
	var conn net.Conn
	err := c.world.Machine("client").Do(func() (err error) {
		conn, err = (&net.Dialer{Timeout: time.Second}).DialContext(ctx, "tcp4", fmt.Sprintf("%s:%d", vip, echoPort))
		return err
	})
	if err != nil {
		return err
	}
	defer func() { _ = conn.Close() }()
	_ = conn.SetDeadline(time.Now().Add(2 * time.Second))
	if _, err := conn.Write([]byte{1}); err != nil {
		return err
	}
	_, err = io.ReadFull(conn, make([]byte, 1))
	return err
}

// checkConverged returns an error unless every director has the specification in force, and its kernel has the real servers of that
// specification and the members of the pool. No client may be running.
func (cl *clients) checkConverged(ctx context.Context) error {
	pool := state{}
	for _, h := range cl.c.members {
		if !h.director {
			pool[h.address.String()] = "1"
		}
	}
	version := ""
	for _, h := range cl.c.directors() {
		doc, err := document(ctx, h)
		if err != nil {
			return err
		}
		if version != "" && doc.Version != version {
			return fmt.Errorf("%s has version %s, and another director has %s", h.name, doc.Version, version)
		}
		version = doc.Version
		ledger := parseState(doc.Content)
		delete(ledger, groupKey)
		table, err := h.weights(ctx)
		if err != nil {
			return err
		}
		if wrong := append(table[ledgerPort].difference(ledger), table[echoPort].difference(pool)...); len(wrong) > 0 {
			return fmt.Errorf("the kernel of %s has wrong weights: %s", h.name, strings.Join(wrong, ", "))
		}
	}
	for _, h := range cl.c.directors() {
		if _, err := cl.read(ctx, h); err != nil {
			return fmt.Errorf("a read through %s failed: %w", h.name, err)
		}
	}
	return cl.source.checkConverged(ctx)
}
