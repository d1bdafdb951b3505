package ipvs

import (
	"bufio"
	"bytes"
	"context"
	"encoding/binary"
	"encoding/hex"
	"fmt"
	"io"
	"iter"
	"net/netip"
	"os"
	"strconv"
	"strings"
	"time"
)

// Connection is an entry of the kernel's connection table, or a persistence template, which assigns a client (port 0) to a destination.
type Connection struct {
	// Protocol is TCP, UDP or SCTP; 0 in templates of services by mark, which the kernel names IP, and whose Virtual address is the mark.
	Protocol    Protocol
	Client      netip.AddrPort
	Virtual     netip.AddrPort
	Destination netip.AddrPort // of the other family in mixed tunnels
	State       string         // ESTABLISHED, SYN_RECV, UDP, CLOSE, ...; ASSURED or NONE in templates
	Expires     time.Duration  // whole seconds
	PE          string         // persistence engine, mostly empty
	PEData      string         // data of the persistence engine: the Call-ID for sip
}

// Connections decodes the connection table in the format of /proc/net/ip_vs_conn (ip_vs_conn_seq_show in net/netfilter/ipvs/ip_vs_conn.c).
// It ends after the first error, which contains the line number.
func Connections(r io.Reader) iter.Seq2[Connection, error] {
	return decodeConnections(r, names.parseConnection)
}

func decodeConnections(r io.Reader, parse func(names, []byte) (Connection, error)) iter.Seq2[Connection, error] {
	return func(yield func(Connection, error) bool) {
		s := bufio.NewScanner(r)
		// The kernel returns at most a page of lines per read, and walks the table to find the position at which it
		// continues (ip_vs_conn_array): reads should not be smaller.
		s.Buffer(make([]byte, 64<<10), 64<<10)
		n := names{}
		for line := 1; s.Scan(); line++ {
			if line == 1 {
				if !bytes.HasPrefix(s.Bytes(), []byte("Pro ")) {
					yield(Connection{}, fmt.Errorf("line 1: header of ip_vs_conn expected, got %q", s.Text()))
					return
				}
				continue
			}
			c, err := parse(n, s.Bytes())
			if err != nil {
				yield(Connection{}, fmt.Errorf("line %d: %w", line, err))
				return
			}
			if !yield(c, nil) {
				return
			}
		}
		if err := s.Err(); err != nil {
			yield(Connection{}, err)
		}
	}
}

// parseConnection parses a line of at least nine fields:
//
//	TCP C000020A B878 C0000264 0050 0A000001 0050 ESTABLISHED     897
//	UDP C000020A 0000 C0000264 13C4 0A000009 13C4 NONE             57 sip abc0@10.0.0.1
//
// Addresses are 8 hexadecimal digits, or 8 groups of 4 with colons, ports are hexadecimal, the expiry is in seconds.
func (n names) parseConnection(b []byte) (Connection, error) {
	line := b
	var f [9][]byte
	for i := range f {
		b = bytes.TrimLeft(b, " ")
		end := bytes.IndexByte(b, ' ')
		if end < 0 {
			end = len(b)
		}
		if end == 0 {
			return Connection{}, fmt.Errorf("%d fields expected, got %d in %q", len(f), i, line)
		}
		f[i], b = b[:end], b[end:]
	}
	c := Connection{State: n.intern(f[7])}
	switch string(f[0]) {
	case "TCP":
		c.Protocol = TCP
	case "UDP":
		c.Protocol = UDP
	case "SCTP":
		c.Protocol = SCTP
	case "IP":
	default:
		number, ok := bytes.CutPrefix(f[0], []byte("IP_")) // of others (ip_vs_proto_name)
		v, err := strconv.ParseUint(string(number), 10, 8)
		if !ok || err != nil {
			return Connection{}, fmt.Errorf("protocol (%q) is unknown", f[0])
		}
		c.Protocol = Protocol(v)
	}
	var err error
	for i, p := range []*netip.AddrPort{&c.Client, &c.Virtual, &c.Destination} {
		if *p, err = parseHexAddrPort(f[1+2*i], f[2+2*i]); err != nil {
			return Connection{}, err
		}
	}
	seconds, err := strconv.ParseUint(string(f[8]), 10, 32)
	if err != nil {
		return Connection{}, fmt.Errorf("expiry (%q) must be seconds", f[8])
	}
	c.Expires = time.Duration(seconds) * time.Second
	if pe, data, _ := bytes.Cut(bytes.TrimLeft(b, " "), []byte(" ")); len(pe) > 0 {
		c.PE, c.PEData = n.intern(pe), strings.ToValidUTF8(string(data), "?")
	}
	return c, nil
}

func parseHexAddrPort(addr, port []byte) (netip.AddrPort, error) {
	var p [2]byte
	if len(port) != 4 {
		return netip.AddrPort{}, fmt.Errorf("port (%q) must be 4 hexadecimal digits", port)
	}
	if _, err := hex.Decode(p[:], port); err != nil {
		return netip.AddrPort{}, fmt.Errorf("port (%q) must be 4 hexadecimal digits", port)
	}
	a, ok := parseHexAddr(addr)
	if !ok {
		return netip.AddrPort{}, fmt.Errorf("address (%q) must be 8 hexadecimal digits or 8 groups of 4", addr)
	}
	return netip.AddrPortFrom(a, binary.BigEndian.Uint16(p[:])), nil
}

func parseHexAddr(b []byte) (netip.Addr, bool) {
	switch len(b) {
	case 8:
		var a [4]byte
		_, err := hex.Decode(a[:], b)
		return netip.AddrFrom4(a), err == nil
	case 39:
		var a [16]byte
		for i := range 8 {
			if i > 0 && b[5*i-1] != ':' {
				return netip.Addr{}, false
			}
			if _, err := hex.Decode(a[2*i:2*i+2], b[5*i:5*i+4]); err != nil {
				return netip.Addr{}, false
			}
		}
		return netip.AddrFrom16(a), true
	}
	return netip.Addr{}, false
}

// Connections lists the connections of the client's network namespace, which may be numerous: f is called for each, and an error from f
// ends the list. The list is not a consistent snapshot: a connection that is created or ends in the meantime may be missing or appear
// twice. So may any other while Linux 7 resizes its hash table.
func (c *Client) Connections(ctx context.Context, f func(Connection) error) error {
	return c.listConnections(ctx, "ip_vs_conn", names.parseConnection, f)
}

// ConnectionOrigins is like [Client.Connections], but leaves PE and PEData empty. synced is set if a sync message has created the entry,
// instead of a packet. It lists all entries again if the kernel has resized its table meanwhile, so that none is missing for that reason.
func (c *Client) ConnectionOrigins(ctx context.Context, f func(c Connection, synced bool) error) error {
	var synced bool
	parse := func(n names, line []byte) (Connection, error) {
		// The origin precedes the expiry (ip_vs_conn_sync_seq_show).
		before, after, local := bytes.Cut(line, []byte(" LOCAL"))
		if !local {
			before, after, _ = bytes.Cut(line, []byte(" SYNC"))
		}
		synced = !local
		return n.parseConnection(append(before, after...))
	}
	const maxListings = 20 // enough for a table that doubles from the smallest size to the largest
	for range maxListings {
		began, before := time.Now(), c.sizeLine()
		if err := c.listConnections(ctx, "ip_vs_conn_sync", parse, func(x Connection) error { return f(x, synced) }); err != nil {
			return err
		}
		// The size only changes at the end of a resize. One that has overtaken the listing is much faster, and so nearly over.
		time.Sleep(min(time.Since(began)/20, 50*time.Millisecond).Truncate(time.Millisecond))
		if c.sizeLine() == before {
			return nil
		}
	}
	return fmt.Errorf("failed to list connections: the kernel has resized its table during %d listings in a row", maxListings)
}

// sizeLine returns the line of /proc with the size of the connection table; "" after an error. [Client.Info] would wait for other calls.
func (c *Client) sizeLine() string {
	file, err := c.openProc("ip_vs")
	if err != nil {
		return ""
	}
	defer file.Close()
	line, _ := bufio.NewReaderSize(file, 64).ReadString('\n')
	return line
}

// openProc opens a file below /proc/net in the client's namespace.
func (c *Client) openProc(name string) (file *os.File, err error) {
	err = c.inNetNS(func() (err error) {
		file, err = os.Open("/proc/thread-self/net/" + name)
		return err
	})
	return file, err
}

func (c *Client) listConnections(ctx context.Context, name string, parse func(names, []byte) (Connection, error),
	f func(Connection) error,
) error {
	file, err := c.openProc(name)
	if err != nil {
		return fmt.Errorf("failed to list connections: %w", err)
	}
	defer file.Close()
	for conn, err := range decodeConnections(&pageReader{file: file}, parse) {
		if err == nil {
			err = context.Cause(ctx)
		}
		if err != nil {
			return fmt.Errorf("failed to list connections: %w", err)
		}
		if err := f(conn); err != nil {
			return err
		}
	}
	return nil
}

// pageReader reads a table of procfs, and omits the read that would only return the end. For that, the kernel would walk all buckets again.
type pageReader struct {
	file  io.Reader
	ended bool
	split bool // the last read filled its buffer, so the next one may only return the rest of a page
}

// Read implements [io.Reader]. The kernel fills a page with whole lines (seq_read_iter), so only the last page can be half empty.
func (r *pageReader) Read(b []byte) (int, error) {
	const page = 4096 // at least
	if r.ended {
		return 0, io.EOF
	}
	n, err := r.file.Read(b)
	r.ended = n < page/2 && len(b) >= page && !r.split
	r.split = n == len(b)
	return n, err
}

// CountEntries returns the number of connections and templates that a listing counts for its destinations.
func CountEntries(services []ServiceEntry) (n int64) {
	for i := range services {
		for j := range services[i].Destinations {
			c := &services[i].Destinations[j].Counts
			n += int64(c.Active) + int64(c.Inactive) + int64(c.Persistent)
		}
	}
	return n
}
