package plaintext

import "bytes"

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
	for line := range bytes.Lines(bytes.ReplaceAll(Lines(b), []byte("\r"), []byte("\n"))) {
		out = append(append(out, bytes.TrimSpace(line)...), '\n')
	}
	return out
}
