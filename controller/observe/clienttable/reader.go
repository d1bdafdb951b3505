// Package clienttable finds out from the connection tables of the directors who is connected: the servers of one client, and the busiest
// clients of each service. It only reads a table on request.
package clienttable

import (
	"context"
	"fmt"
	"io"
	"os"
	"time"

	"github.com/drover-lb/drover/ipvs"
)

// readLimit is the time after which the entries read so far serve as a sample. The kernel lists them in a random order.
const readLimit = 5 * time.Second

// Table reads the connection table of this director, for one caller at a time.
type Table struct {
	open    func() (io.ReadCloser, error)
	reading chan struct{} // has a token during a reading
}

// NewTable returns the table of the kernel.
func NewTable() *Table { return TableAt("/proc/net/ip_vs_conn") }

// TableAt returns the table in a file of the kernel's format.
func TableAt(path string) *Table {
	return newTable(func() (io.ReadCloser, error) { return os.Open(path) })
}

func newTable(open func() (io.ReadCloser, error)) *Table {
	return &Table{open: open, reading: make(chan struct{}, 1)}
}

// Each calls visit for the entries, until it returns false. complete is false if that or the time limit has ended the reading.
func (t *Table) Each(ctx context.Context, visit func(*ipvs.Connection) bool) (complete bool, err error) {
	select {
	case t.reading <- struct{}{}:
		defer func() { <-t.reading }()
	case <-ctx.Done():
		return false, fmt.Errorf("other requests are reading the connection table: %w", context.Cause(ctx))
	}
	f, err := t.open()
	if err != nil {
		return false, fmt.Errorf("failed to list the connections: %w", err)
	}
	defer f.Close()
	const checkEvery = 64 // entries; about one page of the file
	deadline, n := time.Now().Add(readLimit), 0
	var entry ipvs.Connection // one allocation for all
	for entry, err = range ipvs.Connections(f) {
		n++
		if err != nil {
			return false, fmt.Errorf("failed to list the connections: %w", err)
		}
		if !visit(&entry) {
			return false, nil
		}
		if n%checkEvery == 0 && (time.Now().After(deadline) || ctx.Err() != nil) {
			return false, context.Cause(ctx)
		}
	}
	return true, nil
}
