package ipvs

import (
	"bufio"
	"bytes"
	"context"
	"fmt"
	"hash/maphash"
	"io"
	"net/netip"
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
// /proc/net/ip_vs lacks (thresholds, scheduler flags, persistence engines and tunnel types), nor the order of the entries. Use it to decide
// whether to list the table. Fingerprints are not comparable between processes.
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

// FingerprintShare returns the number that a destination adds to [Client.Fingerprint], so that the fingerprint after a change of
// destinations can be predicted.
func FingerprintShare(k Key, d *Destination) uint64 {
	var service []byte
	if k.FWMark != 0 {
		service = fmt.Appendf(nil, "FWM  %08X", k.FWMark)
	} else {
		service = fmt.Appendf(nil, "%s  %s", k.Protocol, procEndpoint(k.Addr, k.Port))
	}
	forward := d.Forward
	if forward == Bypass { // the kernel has no name for it
		forward = Masq
	}
	return destShare(service, fmt.Appendf(nil, "  -> %s      %-7s %-6d ", procEndpoint(d.Addr, d.Port), forward, d.Weight))
}

func procEndpoint(a netip.Addr, port uint16) string {
	if a.Is4() {
		return fmt.Sprintf("%X:%04X", a.As4(), port)
	}
	return fmt.Sprintf("[%s]:%04X", a.StringExpanded(), port)
}

// destShare combines the key of a service with the line of a destination, both as in /proc/net/ip_vs.
func destShare(service, dest []byte) uint64 {
	return (maphash.Bytes(fingerprintSeed, service) | 1) * maphash.Bytes(fingerprintSeed, dest)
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

// fingerprint sums the hashes of the lines of /proc/net/ip_vs (ip_vs_info_seq_show in ip_vs_ctl.c):
//
//	TCP  C000020A:0050 mh persistent 300 FFFFFF00
//	  -> 0A00000B:0050      Route   5      0          0
//
// The two counters at the end of a destination change constantly and are excluded.
func fingerprint(ctx context.Context, r io.Reader) (sum uint64, _ error) {
	var service []byte // the key of the last one
	b := procReaders.Get().(*bufio.Reader)
	defer procReaders.Put(b)
	b.Reset(r)
	for line := 0; ; line++ {
		text, err := b.ReadSlice('\n')
		if line%4096 == 0 && ctx.Err() != nil {
			return 0, context.Cause(ctx)
		}
		switch {
		case line == 0: // it has the size of the connection table
		case bytes.HasPrefix(text, []byte("  ->")):
			sum += destShare(service, trimLastField(trimLastField(text)))
		default:
			sum += maphash.Bytes(fingerprintSeed, text)
			protocol, rest, _ := bytes.Cut(text, []byte("  "))
			address, _, _ := bytes.Cut(rest, []byte(" "))
			service = append(append(append(service[:0], protocol...), "  "...), address...)
		}
		switch err {
		case nil:
		case io.EOF:
			return sum, nil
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
