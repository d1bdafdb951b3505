// Package textfile reads files with limits, and decodes them as editors save them: with a byte-order mark, in UTF-16, or with Windows
// line endings. The mark alone selects the encoding; nothing is guessed. The public client uses this package, so its only dependency is
// the Unicode decoder of golang.org/x/text.
package textfile

import (
	"bytes"
	"fmt"
	"io"
	"unicode/utf16"
	"unicode/utf8"

	"golang.org/x/text/encoding"
	"golang.org/x/text/encoding/unicode"
	"golang.org/x/text/transform"
)

// Error reports invalid text and its position. It never quotes the text, which may be a secret.
type Error struct {
	Line, Column int // from 1; the column counts characters
	Message      string
}

func (e *Error) Error() string { return fmt.Sprintf("line %d: %s", e.Line, e.Message) }

// Decode returns YAML or JSON in UTF-8 without a byte-order mark. Line endings are not changed. Invalid UTF-8 or UTF-16 and zero bytes
// cause an [*Error]: parsers would replace the former, and stop at the latter.
func Decode(b []byte) ([]byte, error) { return decode(b, encoding.UTF8Validator) }

// DecodeLenient is like [Decode], but keeps bytes that are not UTF-8. It is for formats whose comments or passwords can have any
// character set.
func DecodeLenient(b []byte) ([]byte, error) { return decode(b, transform.Nop) }

// DecodeAny is like [DecodeLenient] for content that may be binary, such as a key. Content that is not text is returned unchanged.
func DecodeAny(b []byte) []byte {
	text, err := DecodeLenient(b)
	if err != nil {
		return b
	}
	return text
}

// NewReader decodes a stream that is too large or too slow to be read as a whole. It validates nothing: invalid UTF-16 becomes U+FFFD.
func NewReader(r io.Reader) io.Reader { return transform.NewReader(r, decoder()) }

// decoder removes a byte-order mark and converts UTF-16 after it. It copies all other bytes.
func decoder() transform.Transformer { return unicode.BOMOverride(transform.Nop) }

func decode(b []byte, validator transform.Transformer) ([]byte, error) {
	text, _, err := transform.Bytes(transform.Chain(decoder(), validator), b)
	if i := bytes.IndexByte(text, 0); i >= 0 {
		return nil, errorAfter(text[:i], "has a zero byte, so it is not text: save the file as UTF-8, or restore it if it is damaged")
	}
	if err != nil { // text ends before the invalid byte
		return nil, errorAfter(text, "is not UTF-8: save the file as UTF-8")
	}
	if i := firstReplacement(b, text); i >= 0 {
		return nil, errorAfter(text[:i], "has half a character of UTF-16, so the file is cut off or damaged: restore it")
	}
	return text, nil
}

// firstReplacement returns the index of the first U+FFFD in text that stands for invalid UTF-16 in b, or -1. The decoder has no error
// for that.
func firstReplacement(b, text []byte) int {
	if bytes.HasSuffix(b, text) { // nothing was converted
		return -1
	}
	rest := b[2:]
	for i, r := range string(text) {
		unit := string(rest[:min(2, len(rest))])
		if r == utf8.RuneError && unit != "\xfd\xff" && unit != "\xff\xfd" {
			return i
		}
		rest = rest[2*utf16.RuneLen(r):]
	}
	return -1
}

// errorAfter returns an error for the position after before.
func errorAfter(before []byte, message string) *Error {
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
