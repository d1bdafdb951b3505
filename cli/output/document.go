package output

import (
	"fmt"
	"io"
	"io/fs"
	"os"
	"strings"

	"github.com/drover-lb/drover/internal/conf"
	"github.com/drover-lb/drover/internal/conf/secrets"
	"github.com/drover-lb/drover/internal/quoting"
)

// Filtered returns a writer to w that escapes control characters, except for the colours of [Paint] on a terminal.
func Filtered(w io.Writer) io.Writer {
	return quoting.TerminalWriter{To: w, Keep: paintOf(w).colours()}
}

// File returns the file or terminal to which w writes, or nil.
func File(w io.Writer) *os.File {
	f, _ := quoting.Unfiltered(w).(*os.File)
	return f
}

// WriteDocument writes a configuration. Only a terminal gets its control characters as escapes, so that a file has the exact text.
func WriteDocument(w io.Writer, text []byte) error {
	if SizeOf(w) == (Size{}) {
		w = quoting.Unfiltered(w)
	}
	_, err := w.Write(text)
	return err
}

// ProtectSecretsOf calls [Protect] if a configuration has a secret, or cannot be read.
func ProtectSecretsOf(w io.Writer, texts ...string) error {
	if regularFile(w) == nil {
		return nil
	}
	for _, text := range texts {
		if strings.TrimSpace(text) == "" {
			continue
		}
		document, err := conf.ExpandedTree([]byte(text))
		if err != nil || len(secrets.Find(document)) > 0 {
			return Protect(w)
		}
	}
	return nil
}

// Protect is called before a secret is written to w. If that is a file which everybody can read, as the shell creates it for >, only its
// owner can afterwards. Other permissions are a choice of the operator, and stay.
func Protect(w io.Writer) error {
	info := regularFile(w)
	if info == nil || !ReadableByAll(info) {
		return nil
	}
	if err := File(w).Chmod(info.Mode().Perm() &^ 0o077); err != nil {
		return fmt.Errorf("the output has a secret, and everybody could read its file: write to a new file, or use chmod o-r first: %w", err)
	}
	return nil
}

// ReadableByAll reports whether every user can read a file.
func ReadableByAll(info fs.FileInfo) bool { return info.Mode().Perm()&0o004 != 0 }

func regularFile(w io.Writer) fs.FileInfo {
	if info, err := File(w).Stat(); err == nil && info.Mode().IsRegular() {
		return info
	}
	return nil
}
