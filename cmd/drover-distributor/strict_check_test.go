package main

import (
	"bytes"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strings"
	"testing"
	"unsafe"

	"golang.org/x/sys/unix"

	"github.com/drover-lb/drover/internal/testutil/filetest"
	"github.com/drover-lb/drover/internal/testutil/nettest"
)

// denyRing disables io_uring for the calling goroutine, as container runtimes do. Its thread ends with it.
func denyRing(t *testing.T) {
	runtime.LockOSThread()
	filter := []unix.SockFilter{
		{Code: unix.BPF_LD | unix.BPF_W | unix.BPF_ABS}, // the number of the system call
		{Code: unix.BPF_JMP | unix.BPF_JEQ | unix.BPF_K, K: unix.SYS_IO_URING_SETUP, Jf: 1},
		{Code: unix.BPF_RET | unix.BPF_K, K: unix.SECCOMP_RET_ERRNO | uint32(unix.EPERM)},
		{Code: unix.BPF_RET | unix.BPF_K, K: unix.SECCOMP_RET_ALLOW},
	}
	program := unix.SockFprog{Len: uint16(len(filter)), Filter: &filter[0]}
	if err := unix.Prctl(unix.PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0); err != nil {
		t.Fatal(err)
	}
	_, _, errno := unix.Syscall(unix.SYS_PRCTL, unix.PR_SET_SECCOMP, unix.SECCOMP_MODE_FILTER, uintptr(unsafe.Pointer(&program)))
	if errno != 0 {
		t.Skipf("no seccomp: %v", errno)
	}
}

func TestStrictCheckOfTheEngine(t *testing.T) {
	denyRing(t)
	path := filepath.Join(t.TempDir(), "distributor.yaml")
	for engine, want := range map[string]int{"epoll": 0, "io_uring": 2} {
		filetest.Write(t, path, fmt.Sprintf("{distributor: {engine: %s}, listeners: [{address: 127.0.0.1, port: %d}], routes: [{answer: 204}]}",
			engine, nettest.Free(t).Port()))
		var out bytes.Buffer
		status := run([]string{"drover-distributor", "--check", "--strict", "--config", path}, &out, &out)
		if status != want || strings.Contains(out.String(), "io_uring") != (want == 2) {
			t.Errorf("%s: got %d, %s", engine, status, &out)
		}
	}
}

// The addresses of a running distributor are no obstacle, but those of other programs are.
func TestStrictCheckOfOccupiedAddresses(t *testing.T) {
	x := install(t)
	named := filepath.Join(t.TempDir(), fmt.Sprint("strict", os.Getpid())) // the check inspects all processes with this name
	if err := os.Rename(x.program, named); err != nil {
		t.Fatal(err)
	}
	x.program = named
	x.start().Ready()
	other := filepath.Join(t.TempDir(), "other.yaml")
	_, port, _ := strings.Cut(x.echo, ":")
	filetest.Write(t, other, "{listeners: [{address: 127.0.0.1, port: "+port+"}], routes: [{answer: 204}]}")
	for file, want := range map[string]int{x.file: 0, other: 2} {
		cmd := exec.CommandContext(t.Context(), x.program, "--check", "--strict", "--config", file)
		cmd.Env = append(os.Environ(), asDaemon+"=1")
		out, _ := cmd.CombinedOutput()
		if status := cmd.ProcessState.ExitCode(); status != want || bytes.Contains(out, []byte("another program")) != (want == 2) {
			t.Errorf("%s: got %d, %s", file, status, out)
		}
	}
}
