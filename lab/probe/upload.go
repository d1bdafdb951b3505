package probe

import (
	"context"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"net/netip"
	"slices"
	"time"
)

// uploadBlock is the amount of data that an upload sends at a time, in bytes.
const uploadBlock = 64 << 10

// UploadOptions configure [Upload].
type UploadOptions struct {
	Target  netip.AddrPort // an echo server
	Size    int64          // minimum, in bytes
	Every   time.Duration  // pause between blocks while Hold is open
	Timeout time.Duration  // of each block
	// Hold makes the upload continue slowly until it is closed, even beyond Size; nil for none.
	Hold <-chan struct{}
}

// Upload sends data over one TCP connection in packets of the full size, and verifies the echo. It logs its start and its end.
func Upload(ctx context.Context, log io.Writer, o UploadOptions) error {
	d := net.Dialer{Timeout: o.Timeout}
	c, err := d.DialContext(ctx, "tcp", o.Target.String())
	if err != nil {
		return err
	}
	defer func() { _ = c.Close() }()
	stop := context.AfterFunc(ctx, func() { _ = c.Close() })
	defer stop()
	random := rand.NewChaCha8([32]byte{})
	block, echo := make([]byte, uploadBlock), make([]byte, uploadBlock)
	var sent int64
	for ; sent < o.Size || o.Hold != nil; sent += uploadBlock {
		_, _ = random.Read(block)
		_ = c.SetDeadline(time.Now().Add(o.Timeout)) // an error is returned by the next write
		written := make(chan error, 1)
		go func() {
			_, err := c.Write(block)
			written <- err
		}()
		_, err := io.ReadFull(c, echo)
		if err = errors.Join(err, <-written); err != nil {
			return fmt.Errorf("the upload failed after %d bytes: %w", sent, err)
		}
		if !slices.Equal(block, echo) {
			return fmt.Errorf("the echo differs after %d bytes", sent)
		}
		if sent == 0 {
			_, _ = fmt.Fprintln(log, "uploading")
		}
		if o.Hold != nil {
			select {
			case <-o.Hold:
				o.Hold = nil
			case <-time.After(o.Every):
			}
		}
	}
	_, err = fmt.Fprintf(log, "uploaded %d bytes\n", sent)
	return err
}
