package certfile

import (
	"bytes"

	"github.com/drover-lb/drover/internal/textfile"
)

// ReadPEM reads a file of certificates or keys. Any bytes are permitted between them.
func ReadPEM(path string) ([]byte, error) {
	b, err := textfile.ReadFile(path, textfile.MaxFile)
	return DecodePEM(b), err
}

// DecodePEM prepares the content of a PEM file for encoding/pem. It does not change DER.
func DecodePEM(b []byte) []byte { return tidyPEM(textfile.DecodeAny(b)) }

// tidyPEM repairs what concatenation and copying do to PEM files, and what would make encoding/pem skip a block silently: byte-order marks
// between blocks, indentation, bare carriage returns, and a missing line end between two blocks.
func tidyPEM(b []byte) []byte {
	begin := []byte("-----BEGIN ")
	if !bytes.Contains(b, begin) {
		return b
	}
	b = bytes.ReplaceAll(b, []byte("\ufeff"), nil)
	b = bytes.ReplaceAll(b, append([]byte("-----"), begin...), append([]byte("-----\n"), begin...))
	out := make([]byte, 0, len(b)+1)
	for line := range bytes.Lines(bytes.ReplaceAll(textfile.Lines(b), []byte("\r"), []byte("\n"))) {
		out = append(append(out, bytes.TrimSpace(line)...), '\n')
	}
	return out
}
