//go:build kernel && amd64

package uml

import (
	"encoding/binary"
	"os"
	"testing"
	"time"

	"golang.org/x/sys/unix"
)

// Programs in the guest read a clock that matches the kernel's and never goes backwards.
func TestClockOfGuest(t *testing.T) {
	if seq, ok := awaitLine(t); !ok {
		t.Skip("the time stamp counter of this host cannot serve as a clock")
	} else if seq&1 != 0 {
		t.Fatal("programs are sent to the kernel for the time")
	}
	const apart = 2 * time.Millisecond // on a busy host, the readings that calibrate the clock are off by up to 0.5 ms
	last := time.Now()
	for end := last.Add(5 * time.Second); last.Before(end); {
		var before, after unix.Timespec
		if err := unix.ClockGettime(unix.CLOCK_REALTIME, &before); err != nil {
			t.Fatal(err)
		}
		now := time.Now()
		if err := unix.ClockGettime(unix.CLOCK_REALTIME, &after); err != nil {
			t.Fatal(err)
		}
		if n := now.UnixNano(); n < before.Nano()-int64(apart) || n > after.Nano()+int64(apart) {
			t.Fatalf("a program reads %v before, and %v after the kernel's time", time.Duration(before.Nano()-n), time.Duration(n-after.Nano()))
		}
		if now.Before(last) {
			t.Fatalf("the clock went back by %v", last.Sub(now))
		}
		last = now
	}
	if seq, _ := awaitLine(t); seq&1 != 0 {
		t.Fatal("the clock was given up")
	}
}

// awaitLine is like lineInForce, but waits for the first line, and for the end of an update. The number is odd until then.
func awaitLine(t *testing.T) (seq uint32, ok bool) {
	t.Helper()
	for end := time.Now().Add(5 * clockEvery); ; time.Sleep(time.Millisecond) {
		seq, ok = lineInForce(t)
		if !ok || seq&1 == 0 || time.Now().After(end) {
			return seq, ok
		}
	}
}

// lineInForce returns the number of the current line in the vDSO, if there is one.
func lineInForce(t *testing.T) (seq uint32, ok bool) {
	t.Helper()
	vdso, err := vdsoAddress()
	if err != nil {
		t.Fatal(err)
	}
	mem, err := os.Open("/proc/self/mem")
	if err != nil {
		t.Fatal(err)
	}
	defer mem.Close()
	page := make([]byte, os.Getpagesize())
	if _, err := mem.ReadAt(page, int64(vdso)); err != nil {
		t.Fatal(err)
	}
	if _, err := gettimeEntry(page); err == nil {
		return 0, false // as the kernel made it
	}
	entry, err := symbol(page, "__vdso_clock_gettime")
	if err != nil {
		t.Fatal(err)
	}
	code := entry + 5 + int64(int32(binary.LittleEndian.Uint32(page[entry+1:])))
	return binary.LittleEndian.Uint32(page[code-int64(binary.Size(line{})):]), true
}
