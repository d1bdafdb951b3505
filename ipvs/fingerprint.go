package ipvs

import (
	"bufio"
	"bytes"
	"context"
	"fmt"
	"hash/maphash"
	"io"
	"os"
	"slices"
	"sync"

	"golang.org/x/sys/unix"
)

const (
	// procChunk is the size of one buffer of a read. The kernel returns at most one page per buffer, in whole services, and ends a
	// readv(2) at the first buffer that it does not fill. This size leaves room for a service with 12 destinations.
	procChunk = 3328
	// procChunks is the number of buffers per system call.
	procChunks = 64
)

// procReaders has the buffers of fingerprint.
var procReaders = sync.Pool{New: func() any { return bufio.NewReaderSize(nil, procChunks*procChunk) }}

// fingerprintSeed is specific to the process: fingerprints cannot be compared between processes.
var fingerprintSeed = maphash.MakeSeed()

// Fingerprint returns a number that changes only if the table does, at a tenth of the cost of a listing. It covers the services with
// scheduler, persistence and netmask, and the destinations with forwarding method and weight. It does not cover properties that
// /proc/net/ip_vs lacks: thresholds, scheduler flags, persistence engines and tunnel types. Use it to decide whether to list the table.
// Fingerprints are not comparable between processes.
func (c *Client) Fingerprint(ctx context.Context) (uint64, error) {
	const path = "/proc/thread-self/net/ip_vs"
	var fd int
	err := c.inNetNS(func() (err error) {
		if fd, err = retry(func() (int, error) { return unix.Open(path, unix.O_RDONLY|unix.O_CLOEXEC, 0) }); err != nil {
			return &os.PathError{Op: "open", Path: path, Err: err}
		}
		return nil
	})
	if err != nil {
		return 0, fmt.Errorf("failed to read the table: %w", err)
	}
	defer func() { _ = unix.Close(fd) }()
	sum, err := fingerprint(ctx, procFile(fd))
	if err != nil {
		return 0, fmt.Errorf("failed to read the table: %w", err)
	}
	return sum, nil
}

// procFile is the file descriptor of a file in /proc, for which read(2) needs one system call per page.
type procFile int

// Read implements [io.Reader].
func (f procFile) Read(p []byte) (int, error) {
	chunks := slices.AppendSeq(make([][]byte, 0, procChunks), slices.Chunk(p, procChunk))
	n, err := retry(func() (int, error) { return unix.Readv(int(f), chunks) })
	switch {
	case err != nil:
		return 0, os.NewSyscallError("readv", err)
	case n == 0 && len(p) > 0:
		return 0, io.EOF
	}
	return n, nil
}

// fingerprint hashes the lines of /proc/net/ip_vs (ip_vs_info_seq_show in ip_vs_ctl.c):
//
//	TCP  C000020A:0050 mh persistent 300 FFFFFF00
//	  -> 0A00000B:0050      Route   5      0          0
//
// The two counters at the end of a destination change constantly and are excluded.
func fingerprint(ctx context.Context, r io.Reader) (uint64, error) {
	var h maphash.Hash
	h.SetSeed(fingerprintSeed)
	b := procReaders.Get().(*bufio.Reader)
	defer procReaders.Put(b)
	b.Reset(r)
	for line := 0; ; line++ {
		text, err := b.ReadSlice('\n')
		if line%4096 == 0 && ctx.Err() != nil {
			return 0, context.Cause(ctx)
		}
		if line >= 1 { // the first has the size of the connection table
			if bytes.HasPrefix(text, []byte("  ->")) {
				text = trimLastField(trimLastField(text))
			}
			h.Write(text)
		}
		switch err {
		case nil:
		case io.EOF:
			return h.Sum64(), nil
		default:
			return 0, err
		}
	}
}

// trimLastField returns a line up to the start of its last field.
func trimLastField(line []byte) []byte {
	end := len(line)
	for end > 0 && line[end-1] <= ' ' {
		end--
	}
	for end > 0 && line[end-1] > ' ' {
		end--
	}
	return line[:end]
}
