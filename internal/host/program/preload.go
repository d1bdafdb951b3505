package program

import (
	"bytes"
	"debug/elf"
	"io"
	"os"
	"syscall"
)

// maxInterpreters limits a chain such as script, shell and dynamic loader.
const maxInterpreters = 4

// preload reads what execve(2) needs from a program and its interpreters. The runtime cannot preempt a thread between vfork and execve,
// so waiting there for a stalled disk would stop the whole daemon. Errors are left to execve.
func preload(path string) {
	for i := 0; path != "" && i <= maxInterpreters; i++ {
		path = interpreterOf(path)
	}
}

// interpreterOf returns the program that the kernel loads to run a file; "" if there is none.
func interpreterOf(path string) string {
	f, err := os.OpenFile(path, os.O_RDONLY|syscall.O_NONBLOCK, 0)
	if err != nil {
		return ""
	}
	defer f.Close()
	head := make([]byte, 256)
	n, _ := f.ReadAt(head, 0)
	if rest, ok := bytes.CutPrefix(head[:n], []byte("#!")); ok && len(bytes.Fields(rest)) > 0 {
		return string(bytes.Fields(rest)[0])
	}
	binary, err := elf.NewFile(f)
	if err != nil {
		return ""
	}
	for _, p := range binary.Progs {
		if p.Type == elf.PT_INTERP {
			name, _ := io.ReadAll(io.LimitReader(p.Open(), syscall.PathMax))
			return string(bytes.TrimRight(name, "\x00"))
		}
	}
	return ""
}
