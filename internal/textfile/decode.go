// Package textfile decodes text files as editors save them: with a byte-order mark, in UTF-16, or with Windows line endings.
// It imports only the standard library, because the public client uses it.
package textfile

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"unicode/utf16"
	"unicode/utf8"
)

// Error reports invalid text and its position. It contains at most one byte of the text.
type Error struct {
	Line, Column int // from 1; the column counts characters
	Message      string
}

func (e *Error) Error() string { return fmt.Sprintf("line %d: %s", e.Line, e.Message) }

// Decode returns b in UTF-8 without a byte-order mark. Line endings are not changed. For invalid text, it returns an [*Error]
// and the unmodified input, which some callers can use.
func Decode(b []byte) ([]byte, error) {
	out := b
	switch {
	case bytes.HasPrefix(b, []byte("\xef\xbb\xbf")):
		out = b[3:]
	case bytes.HasPrefix(b, []byte("\xff\xfe")):
		return fromUTF16(b, binary.LittleEndian)
	case bytes.HasPrefix(b, []byte("\xfe\xff")):
		return fromUTF16(b, binary.BigEndian)
	}
	if i := bytes.IndexByte(out, 0); i >= 0 {
		return b, wrong(out[:i], "has a zero byte, so it is not text: save the file as UTF-8")
	}
	if utf8.Valid(out) {
		return out, nil
	}
	at := 0
	for {
		r, size := utf8.DecodeRune(out[at:])
		if r == utf8.RuneError && size == 1 {
			break
		}
		at += size
	}
	c, hint := out[at], ""
	if c >= 0xa1 {
		hint = fmt.Sprintf(", in Latin-1 %c", rune(c))
	}
	return b, wrong(out[:at], fmt.Sprintf("is not UTF-8 (byte 0x%02x%s): save the file as UTF-8", c, hint))
}

// fromUTF16 decodes the text after a byte-order mark.
func fromUTF16(b []byte, order binary.ByteOrder) ([]byte, error) {
	out := make([]byte, 0, len(b))
	unit := func(i int) rune { return rune(order.Uint16(b[i:])) }
	for i := 2; i < len(b); i += 2 {
		if i+1 == len(b) {
			return b, wrong(out, "ends within a character of UTF-16: the file is cut off")
		}
		r := unit(i)
		if utf16.IsSurrogate(r) {
			if i+3 < len(b) {
				r = utf16.DecodeRune(r, unit(i+2))
			}
			if r == utf8.RuneError || utf16.IsSurrogate(r) {
				return b, wrong(out, "has half a character of UTF-16: save the file as UTF-8")
			}
			i += 2
		}
		if r == 0 {
			return b, wrong(out, "has a zero character, so it is not text: save the file as UTF-8")
		}
		out = utf8.AppendRune(out, r)
	}
	return out, nil
}

// wrong returns an error for the position after before.
func wrong(before []byte, message string) *Error {
	line := before[bytes.LastIndexByte(before, '\n')+1:]
	return &Error{Line: 1 + bytes.Count(before, []byte("\n")), Column: 1 + utf8.RuneCount(line), Message: message}
}

// Lines converts Windows line endings in b to Unix ones.
func Lines(b []byte) []byte {
	if bytes.IndexByte(b, '\r') < 0 {
		return b
	}
	return bytes.ReplaceAll(b, []byte("\r\n"), []byte("\n"))
}
