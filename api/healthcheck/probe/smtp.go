package probe

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/textproto"
	"time"
)

// maxSMTP is the maximum amount of data that is read from a mail server, in bytes.
const maxSMTP = 64 << 10

// smtp sends EHLO to a mail server, HELO if it rejects that (RFC 5321, sections 3.1 and 3.2), and then QUIT.
func (w *wire) smtp(ctx context.Context) error {
	c, err := w.dial(ctx, "tcp")
	if err != nil {
		return err
	}
	defer c.Close()
	stop := context.AfterFunc(ctx, func() { _ = c.SetDeadline(time.Unix(1, 0)) })
	defer stop()
	t := textproto.NewConn(struct {
		io.Reader
		io.Writer
		io.Closer
	}{io.LimitReader(c, maxSMTP), c, c})
	w.progress.greeting.Store(true)
	if err := reply(t, "", 220); err != nil {
		return err
	}
	w.progress.greeting.Store(false)
	err = reply(t, "EHLO "+w.target.Check.Helo, 250)
	if refused, ok := errors.AsType[*smtpError](err); ok && refused.code/100 == 5 && reply(t, "HELO "+w.target.Check.Helo, 250) == nil {
		err = nil // otherwise the first reply explains the failure best
	}
	if err != nil {
		return err
	}
	return reply(t, "QUIT", 221)
}

// smtpError is a reply with an unexpected code.
type smtpError struct {
	code, expected int
	text           string
}

func (e *smtpError) Error() string {
	return fmt.Sprintf("%d %.200s, expected %d", e.code, e.text, e.expected)
}

// reply sends a command and expects a reply code.
func reply(t *textproto.Conn, command string, code int) error {
	if command != "" {
		if err := t.PrintfLine("%s", command); err != nil {
			return err
		}
	}
	_, _, err := t.ReadResponse(code)
	var refused *textproto.Error
	if errors.As(err, &refused) {
		return &smtpError{code: refused.Code, expected: code, text: refused.Msg}
	}
	return err
}
