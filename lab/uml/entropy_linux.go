package uml

import (
	"os"
	"unsafe"

	"golang.org/x/sys/unix"
)

// On Linux 5.10, getrandom(2) blocks for the first ten seconds of a guest. memberlist calls it before main starts, so only an init
// function is early enough. Go runs this one first because of the order of import paths; otherwise the guest would only start later.
func init() {
	var j job
	if IsInit() && readJSON(os.Getenv(envJob), "job.json", &j) == nil {
		addEntropy(j.Entropy)
	}
}

// addEntropy seeds the kernel's random number generator. If that fails, the kernel seeds it later.
func addEntropy(seed [entropySize]byte) {
	f, err := os.Open("/dev/random")
	if err != nil {
		return
	}
	defer f.Close()
	info := struct { // rand_pool_info of random(4)
		bits, size int32
		data       [entropySize]byte
	}{8 * entropySize, entropySize, seed}
	_, _, _ = unix.Syscall(unix.SYS_IOCTL, f.Fd(), unix.RNDADDENTROPY, uintptr(unsafe.Pointer(&info)))
}
