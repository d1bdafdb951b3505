package importer

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"strings"
	"unicode/utf8"

	"github.com/drover-lb/drover/internal/textfile"
)

// MaxFile is the size limit of a source file, in bytes.
const MaxFile = 16 << 20

// Source is a text file as lines, without line ends.
type Source struct {
	Name  string
	Lines []string
	// foreign: the file is not UTF-8. Its characters beyond ASCII were read as Latin-1, which does no harm in comments.
	foreign bool
}

// ReadSource reads a text file with any line ends, in UTF-8, UTF-16 or an 8-bit character set.
func ReadSource(r io.Reader, name string) (*Source, error) {
	b, err := textfile.ReadAll(r, name, MaxFile)
	if err != nil {
		return nil, err
	}
	s := &Source{Name: name}
	text, err := textfile.Decode(b)
	if wrong := (*textfile.Error)(nil); errors.As(err, &wrong) {
		if !eightBit(b) {
			return nil, fmt.Errorf("%s: %s", Place{name, wrong.Line}, wrong.Message)
		}
		s.foreign, text = true, latin1(bytes.TrimPrefix(b, []byte("\ufeff")))
	}
	lines := string(textfile.Lines(text))
	if !strings.Contains(lines, "\n") {
		lines = strings.ReplaceAll(lines, "\r", "\n")
	}
	s.Lines = strings.Split(lines, "\n")
	return s, nil
}

// eightBit reports whether b may be text in an 8-bit character set: it has no zero byte, and does not start like UTF-16.
func eightBit(b []byte) bool {
	return strings.IndexByte(string(b), 0) < 0 && !strings.HasPrefix(string(b), "\xff\xfe") && !strings.HasPrefix(string(b), "\xfe\xff")
}

func latin1(b []byte) []byte {
	out := make([]byte, 0, len(b)+len(b)/8)
	for _, c := range b {
		out = utf8.AppendRune(out, rune(c))
	}
	return out
}

// Check returns an error for a directive whose characters are not known: one beyond ASCII, in a file that is not UTF-8.
func (s *Source) Check(statement string) error {
	if s.foreign && strings.ContainsFunc(statement, func(r rune) bool { return r >= utf8.RuneSelf }) {
		return errors.New("is not UTF-8, and not only in comments: save the file as UTF-8")
	}
	return nil
}
