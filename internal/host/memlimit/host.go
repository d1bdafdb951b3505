package memlimit

import (
	"io/fs"
	"strings"
)

// Host is the memory of a host, in bytes.
type Host struct {
	Total     int64
	Available int64 // without swapping; it includes most of the page cache
}

// OfHost returns the memory of the host, which limits the kernel's own tables whatever the control groups; the zero value if it is unknown.
func OfHost(root fs.FS) (h Host) {
	for line := range strings.Lines(read(root, "proc/meminfo")) {
		switch words := strings.Fields(line); {
		case len(words) < 2:
		case words[0] == "MemTotal:":
			h.Total = positive(words[1]) << 10
		case words[0] == "MemAvailable:":
			h.Available = positive(words[1]) << 10
			return h
		}
	}
	return h
}
