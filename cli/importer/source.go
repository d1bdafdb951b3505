package importer

import (
	"errors"
	"fmt"
	"io"
	"strings"
	"unicode/utf8"

	"github.com/drover-lb/drover/internal/textfile"
)

// MaxFile is the size limit of a source file, in bytes.
const MaxFile = 16 << 20

// Source is a text file as lines, without line ends. The lines may contain bytes that are not UTF-8: see [RequireUTF8].
type Source struct {
	Name  string
	Lines []string
}

// ReadSource reads a text file with Unix or Windows line ends. It rejects a file of which an importer would only see a part.
func ReadSource(r io.Reader, name string) (*Source, error) {
	b, err := textfile.ReadAll(r, name, MaxFile)
	if err != nil {
		return nil, err
	}
	b, err = textfile.DecodeLenient(b)
	if damage, ok := errors.AsType[*textfile.Error](err); ok {
		return nil, fmt.Errorf("%s: %s", Place{name, damage.Line}, damage.Message)
	}
	text := string(textfile.Lines(b))
	if inner := strings.Trim(text, "\r\n"); strings.Contains(inner, "\r") && !strings.Contains(inner, "\n") {
		return nil, fmt.Errorf("%s: the lines end with a bare CR: save the file with LF or CRLF", Place{name, 1})
	}
	return &Source{Name: name, Lines: strings.Split(text, "\n")}, nil
}

// RequireUTF8 returns an error for a directive that YAML cannot represent. Comments may have any bytes, so callers remove them first.
func RequireUTF8(directive string) error {
	if !utf8.ValidString(directive) {
		return errors.New("is not UTF-8, and not only in comments: save the file as UTF-8")
	}
	return nil
}
