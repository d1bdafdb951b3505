package probe

import (
	"context"
	"fmt"
	"io"
	"net"
	"time"

	"github.com/drover-lb/drover/conf/checks"
	"github.com/drover-lb/drover/internal/config/secrets"
)

// maxShown is the number of bytes of an unexpected response that an error shows.
const maxShown = 80

// mismatchError is a response that does not match the expectation. It remains the reason if the probe then waits in vain for more data.
type mismatchError struct {
	step, steps int
	received    []byte
	expect      string
}

func (e *mismatchError) Error() string {
	text := "'" + checks.Escape(string(e.received[:min(len(e.received), maxShown)])) + "'"
	if len(e.received) > maxShown {
		text += fmt.Sprintf(" (%d bytes in all)", len(e.received))
	}
	text = fmt.Sprintf("received %s, expected '%.200s'", text, e.expect)
	if e.steps > 1 {
		return fmt.Sprintf("step %d: %s", e.step, text)
	}
	return text
}

// converse runs the steps of a check on a connection. Each expectation applies to the data after the previous match.
func (w *wire) converse(ctx context.Context, c net.Conn) error {
	stop := context.AfterFunc(ctx, func() { _ = c.SetDeadline(time.Unix(1, 0)) })
	defer stop()
	steps := w.target.Check.Steps.List()
	var data []byte
	for i, s := range steps {
		if s.Send != "" {
			if _, err := io.WriteString(c, s.Send); err != nil {
				return err
			}
		}
		if s.Expect == "" {
			continue
		}
		match, err := s.Matcher()
		if err != nil {
			return err
		}
		var end int
		if data, end, err = readUntil(c, data, match); end >= 0 {
			data = data[end:]
			continue
		}
		if len(data) == 0 {
			return err
		}
		for _, sent := range steps[:i+1] { // servers quote commands that they reject
			data = []byte(secrets.HideEcho(string(data), sent.Send))
		}
		return &mismatchError{step: i + 1, steps: len(steps), received: data, expect: s.Expect}
	}
	return nil
}

// readUntil appends to data until it matches, and returns the end of the match; -1 after an error or [checks.MaxBody] bytes.
func readUntil(r io.Reader, data []byte, match func([]byte) int) (all []byte, end int, err error) {
	buffer := make([]byte, 4<<10)
	for {
		if len(data) > 0 {
			if end := match(data); end >= 0 {
				return data, end, nil
			}
		}
		if err != nil || len(data) >= checks.MaxBody {
			return data, -1, err
		}
		var n int
		n, err = r.Read(buffer)
		data = append(data, buffer[:n]...)
	}
}
