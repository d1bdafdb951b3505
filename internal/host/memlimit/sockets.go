package memlimit

import (
	"bytes"
	"io/fs"
	"path"
	"strconv"
)

// Sockets returns a function that measures the socket buffers of the process's control group, in bytes. It returns nil unless they count
// against a limit, which takes version 2 of control groups. Otherwise the kernel limits them itself (net.ipv4.tcp_mem).
func Sockets(root fs.FS) func() int {
	limited, own := false, ""
	for dir, files := range groups(root) {
		if len(files) < 2 { // version 1
			continue
		}
		if _, err := fs.Stat(root, path.Join(dir, "memory.stat")); err == nil && own == "" {
			own = path.Join(dir, "memory.stat")
		}
		for _, name := range files {
			limited = limited || positive(read(root, path.Join(dir, name))) > 0
		}
	}
	if !limited || own == "" {
		return nil
	}
	return func() int {
		b, _ := fs.ReadFile(root, own) // without a free file descriptor, the result is 0
		_, b, _ = bytes.Cut(b, []byte("\nsock "))
		b, _, _ = bytes.Cut(b, []byte("\n"))
		n, _ := strconv.Atoi(string(b))
		return n
	}
}
