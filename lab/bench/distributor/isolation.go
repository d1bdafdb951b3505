package main

import (
	"bytes"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"os/exec"
	"regexp"
	"strings"
	"sync"
	"syscall"
	"time"

	"golang.org/x/net/http2"
	"golang.org/x/net/http2/hpack"
	"golang.org/x/sync/errgroup"
)

// quietRate is the number of requests per second of the ordinary clients next to the hostile ones.
const quietRate = 640

func isolation() []*figures {
	return []*figures{
		{
			Name: "downloads", Title: "1,000 HTTP/2 downloads of 8 MiB on 10 connections", Columns: []string{"peak MiB", "GB/s"},
			measure: memoryForDownloads, fresh: true,
		},
		{
			Name: "neighbours", Columns: []string{"p50 ms", "p99 ms"}, measure: latenciesNextToHostileClients, fresh: true,
			Title: fmt.Sprintf("%d requests per second next to 1,000 downloads, endless pipelining, and a client that never reads", quietRate),
		},
	}
}

var readBytes = regexp.MustCompile(`rchar: ([0-9]+)`)

// download runs 1,000 downloads for a time, and returns the number of bytes that the client has read. It ends h2load itself, which may
// otherwise wait forever for an overloaded proxy.
func download(ctx context.Context, p *proxy, seconds int) (float64, error) {
	var out bytes.Buffer
	cmd := exec.CommandContext(ctx, "h2load", "-t1", "-c10", "-m100", "-n1000000", fmt.Sprintf("https://127.0.0.1:%d/8m", p.secure))
	cmd.Stdout, cmd.Stderr = &out, &out
	cmd.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	if err := cmd.Start(); err != nil {
		return 0, err
	}
	time.Sleep(time.Duration(seconds) * time.Second)
	counters, err := os.ReadFile(fmt.Sprintf("/proc/%d/io", cmd.Process.Pid))
	_ = cmd.Process.Kill()
	_ = cmd.Wait() // reports the signal
	n := number(readBytes, counters)
	if n < 8<<20 || cmd.ProcessState.Exited() {
		return 0, errors.Join(fmt.Errorf("the downloads have failed after %.0f bytes: %s", n, &out), err)
	}
	return n, nil
}

// memoryForDownloads returns the highest memory usage of the proxy during the downloads, and their throughput.
func memoryForDownloads(ctx context.Context, p *proxy, o options) ([2]float64, error) {
	seconds := 2 * o.seconds
	var size float64
	done := make(chan error)
	go func() {
		var err error
		size, err = download(ctx, p, seconds)
		done <- err
	}()
	for peak := 0.0; ; {
		select {
		case err := <-done:
			return [2]float64{peak / 1024, size / 1e9 / float64(seconds)}, err
		case <-time.After(100 * time.Millisecond):
			peak = max(peak, memoryOf(p.process.Pid))
		}
	}
}

func latenciesNextToHostileClients(ctx context.Context, p *proxy, o options) ([2]float64, error) {
	hostile, stop := context.WithCancel(ctx)
	var g errgroup.Group
	g.Go(func() error {
		_, err := download(ctx, p, o.seconds+2)
		return err
	})
	g.Go(func() error { return repeat(hostile, p.address(), pipeline) })
	g.Go(func() error { return repeat(hostile, fmt.Sprint("127.0.0.1:", p.secure), neverRead) })
	time.Sleep(time.Second) // until the downloads have begun
	v, err := latencies(ctx, o, quietRate, plain(p))
	stop()
	return v, errors.Join(err, g.Wait())
}

// repeat runs a client until ctx ends, on a new connection whenever the proxy closes one.
func repeat(ctx context.Context, address string, client func(net.Conn)) error {
	for {
		c, err := (&net.Dialer{}).DialContext(ctx, "tcp", address)
		if ctx.Err() != nil {
			return nil
		}
		if err != nil {
			return err
		}
		release := context.AfterFunc(ctx, func() { c.Close() })
		client(c)
		release()
		c.Close()
	}
}

// pipeline sends requests that the proxy responds to itself, a MiB at a time, and reads the responses.
func pipeline(c net.Conn) {
	const request = "GET /redirect HTTP/1.1\r\nHost: a\r\n\r\n"
	batch := bytes.Repeat([]byte(request), 1<<20/len(request))
	var reader sync.WaitGroup
	reader.Go(func() { _, _ = io.Copy(io.Discard, c) })
	for err := error(nil); err == nil; {
		_, err = c.Write(batch)
	}
	c.Close()
	reader.Wait()
}

// neverRead sends HTTP/2 requests whose responses have a large header and no body, which flow control does not limit.
func neverRead(raw net.Conn) {
	c := tls.Client(raw, &tls.Config{InsecureSkipVerify: true, NextProtos: []string{"h2"}})
	var block bytes.Buffer
	fields := []hpack.HeaderField{
		{Name: ":method", Value: "GET"}, {Name: ":scheme", Value: "https"}, {Name: ":authority", Value: "a", Sensitive: true},
		{Name: ":path", Value: "/redirect/" + strings.Repeat("~", 4000), Sensitive: true},
	}
	for e := hpack.NewEncoder(&block); len(fields) > 0; fields = fields[1:] {
		_ = e.WriteField(fields[0])
	}
	_, _ = io.WriteString(c, http2.ClientPreface)
	f := http2.NewFramer(c, nil)
	for id, err := uint32(1), f.WriteSettings(); err == nil; id += 2 {
		err = f.WriteHeaders(http2.HeadersFrameParam{StreamID: id, BlockFragment: block.Bytes(), EndStream: true, EndHeaders: true})
	}
}
