package probe

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"net"
	"regexp"
	"strings"
	"time"

	"github.com/drover-lb/drover/internal/conf/checks"
	"github.com/drover-lb/drover/internal/conf/secrets"
)

// maxShown is the number of bytes of an unexpected response that an error shows.
const maxShown = 80

// mismatchError is a response that does not match the expectation. It remains the reason if the probe then waits in vain for more data.
type mismatchError struct {
	step, steps int
	received    []byte
	expect      string
	incomplete  bool // received is the start of a greeting, whose rest has not arrived in time
}

func (e *mismatchError) Error() string {
	text := fmt.Sprintf("received %s, expected '%.200s'", excerpt(e.received), e.expect)
	if e.steps > 1 {
		return fmt.Sprintf("step %d: %s", e.step, text)
	}
	return text
}

var (
	binaryByte = regexp.MustCompile(`[\x00-\x08\x0e-\x1f]`)
	readable   = regexp.MustCompile(`[ -~]{8,}`)
	// continued matches a last line that announces more of a positive reply in SMTP or FTP.
	continued = regexp.MustCompile(`(?m)^[12]\d\d-.*\n\z`)
)

// excerpt quotes the start of a response. Of a binary one, it quotes the text, such as the error message of a database.
func excerpt(data []byte) string {
	shown, note := data, ""
	if texts := readable.FindAll(data, maxShown); len(texts) > 0 && binaryByte.Match(data) {
		shown, note = bytes.Join(texts, []byte(" ")), fmt.Sprintf(" (the readable part of %d bytes)", len(data))
	} else if len(data) > maxShown {
		note = fmt.Sprintf(" (%d bytes in all)", len(data))
	}
	return "'" + checks.Escape(string(shown[:min(len(shown), maxShown)])) + "'" + note
}

// unfinished reports whether a greeting that does not match expect seems to lack its end, as opposed to being an error message.
func unfinished(data []byte, expect string) bool {
	if bytes.HasSuffix(data, []byte("\n")) {
		return continued.Match(data)
	}
	rest, anchored := strings.CutPrefix(expect, "^")
	re, err := compile(rest)
	if !anchored || err != nil {
		return true
	}
	prefix, _ := re.LiteralPrefix()
	n := min(len(prefix), len(data))
	return prefix[:n] == string(data[:n])
}

// converse runs the steps of a check on a connection. Each expectation applies to the data after the previous match.
func (w *wire) converse(ctx context.Context, c net.Conn) error {
	stop := context.AfterFunc(ctx, func() { _ = c.SetDeadline(time.Unix(1, 0)) })
	defer stop()
	steps := w.target.Check.Steps.List()
	var data []byte
	w.progress.greeting.Store(true)
	for i, s := range steps {
		if s.Send != "" {
			w.progress.greeting.Store(false)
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
		return &mismatchError{step: i + 1, steps: len(steps), received: data, expect: s.Expect,
			incomplete: w.progress.greeting.Load() && late(ctx, err) && unfinished(data, s.Expect)}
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
