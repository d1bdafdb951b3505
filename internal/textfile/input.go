package textfile

import (
	"fmt"
	"io"
	"os"
)

// ReadArgument reads a file of at most limit bytes that a command line names. Unlike [ReadFile], it accepts pipes, such as <(command).
func ReadArgument(path string, limit int) ([]byte, error) {
	f, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	return ReadAll(f, path, limit)
}

// ReadAll reads at most limit bytes. If there are more, it returns a [*LimitError] for the name, without reading them.
func ReadAll(r io.Reader, name string, limit int) ([]byte, error) {
	b, err := io.ReadAll(io.LimitReader(r, int64(limit)+1))
	if err != nil {
		return nil, err
	}
	if len(b) > limit {
		return nil, &LimitError{name, limit}
	}
	return b, nil
}

// LimitError reports an input that is too long.
type LimitError struct {
	Name  string
	Limit int // bytes
}

func (e *LimitError) Error() string {
	if e.Limit%(1<<20) == 0 {
		return fmt.Sprintf("%s: exceeds the limit of %d MiB", e.Name, e.Limit>>20)
	}
	return fmt.Sprintf("%s: exceeds the limit of %d bytes", e.Name, e.Limit)
}
