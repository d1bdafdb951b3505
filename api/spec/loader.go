package spec

import (
	"runtime/debug"

	"github.com/drover-lb/drover/internal/conf"
)

// Loader reads a director's file repeatedly, and reuses the services whose text has not changed. The zero value is ready for use. It is not
// safe for concurrent use.
type Loader struct {
	text []byte // the last valid content
	file File   // parsed from text
}

// Load returns the same as [Load]. The services of the result share their memory with other results, and must not be modified.
func (l *Loader) Load(path string) (*File, error) {
	text, err := conf.ReadFile(path)
	if err != nil {
		return nil, err
	}
	f := parseChanged(Parse, path, text, &l.file, l.text)
	if f == nil {
		f, err = Parse(path, text)
		if max(f.servers(), l.file.servers()) >= 1000 {
			// The syntax tree of a file needs a hundred times the memory of its values. Release it now: a director that allocates little
			// would otherwise keep it for minutes.
			debug.FreeOSMemory()
		}
	}
	if err != nil {
		return nil, err
	}
	l.text, l.file = text, *f
	return f, nil
}
