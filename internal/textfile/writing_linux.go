package textfile

import (
	"os"
	"syscall"
)

// BeingWritten reports whether a process has the file at path open for writing, so that its content may be incomplete. It returns false if that is
// unknown, because the file belongs to another user, or is on a file system without leases, such as NFS.
func BeingWritten(path string) bool {
	f, err := os.OpenFile(path, os.O_RDONLY|syscall.O_NONBLOCK, 0)
	if err != nil {
		return false
	}
	defer f.Close()
	if st, err := f.Stat(); err != nil || !st.Mode().IsRegular() {
		return false
	}
	// The kernel denies a read lease while the file is open for writing (fcntl(2)). Other processes that open it now block until the lease is released.
	_, _, errno := syscall.Syscall(syscall.SYS_FCNTL, f.Fd(), syscall.F_SETLEASE, syscall.F_RDLCK)
	if errno == 0 {
		_, _, _ = syscall.Syscall(syscall.SYS_FCNTL, f.Fd(), syscall.F_SETLEASE, syscall.F_UNLCK)
	}
	return errno == syscall.EAGAIN
}
