package keyfile

import (
	"errors"
	"io/fs"
	"os"

	"github.com/drover-lb/drover/cluster/tickets"
)

// WriteTemporary writes random keys if a file is missing, because the server does not start without them. The keys of the pool are then
// withheld until the server has been inspected.
func (w *Writer) WriteTemporary() error {
	if !w.Missing() {
		return nil
	}
	marked := w.Withhold(true) // first, because this process may be killed in between
	return errors.Join(marked, w.Write(tickets.New(tickets.Version{}, tickets.DefaultPolicy, 0).Window()))
}

// withheldMarker returns the path of the file that exists while the server has no keys of its pool. It survives a restart of this process.
func (w *Writer) withheldMarker() string { return w.unread + ".withheld" }

// Withheld reports whether the server must be inspected before it gets the keys of its pool.
func (w *Writer) Withheld() bool {
	_, err := os.Stat(w.withheldMarker())
	return !errors.Is(err, fs.ErrNotExist) || w.Missing()
}

// Withhold sets the result of [Writer.Withheld].
func (w *Writer) Withhold(on bool) error {
	if on {
		return os.WriteFile(w.withheldMarker(), nil, 0o600)
	}
	if err := os.Remove(w.withheldMarker()); !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return nil
}

// Address returns where the server is inspected.
func (w *Writer) Address() string { return w.c.Site }
