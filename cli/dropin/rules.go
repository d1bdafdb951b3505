package dropin

import (
	"bufio"
	"bytes"
	"errors"
	"io"
	"strings"

	"github.com/drover-lb/drover/internal/textfile"
)

// maxWord limits a word of a rule, in bytes. Longer words overflow the original's buffer.
const maxWord = 4096

// Rules reads the input of -R: one command line per line, with words separated by blanks. The word "ipvsadm" is
// ignored in every position. Comments and quotes are not supported: # is an argument like any other. A
// byte-order mark at the start is recognized, and UTF-16 after it is decoded.
type Rules struct{ r *bufio.Reader }

// NewRules returns a reader for rules from r.
func NewRules(r io.Reader) *Rules { return &Rules{r: bufio.NewReader(textfile.NewReader(r))} }

// Next returns the words of the next line, or none for an empty one. At the end the error is io.EOF; for a word that is too long
// it is an [*Error].
//
// As in the original, a last line without a newline is lost if it ends with two or more blanks,
// and a word ends at a zero byte.
func (r *Rules) Next() ([]string, error) {
	line, err := r.line()
	if err != nil && (err != io.EOF || len(line) == 0) {
		return nil, err
	}
	if err == io.EOF {
		kept := bytes.TrimRight(line, blanks)
		if len(line)-len(kept) > 1 || len(kept) == 0 {
			return nil, io.EOF
		}
	}
	var words []string
	for word := range bytes.FieldsFuncSeq(line, func(c rune) bool { return strings.ContainsRune(blanks, c) }) {
		if len(word) > maxWord {
			return nil, &Error{Text: "a word of more than 4096 bytes", Status: statusUsage, Ends: true}
		}
		word, _, _ = bytes.Cut(word, []byte{0})
		if string(word) != "ipvsadm" {
			words = append(words, string(word))
		}
	}
	return words, nil
}

const blanks = " \t\r\n"

// line reads a line of any length.
func (r *Rules) line() ([]byte, error) {
	line, err := r.r.ReadSlice('\n')
	if !errors.Is(err, bufio.ErrBufferFull) {
		return line, err
	}
	long := bytes.Clone(line)
	for errors.Is(err, bufio.ErrBufferFull) {
		line, err = r.r.ReadSlice('\n')
		long = append(long, line...)
	}
	return long, err
}

// ready reports whether Next can return a line without waiting for input.
func (r *Rules) ready() bool {
	buffered, _ := r.r.Peek(r.r.Buffered())
	return bytes.IndexByte(buffered, '\n') >= 0
}
