package uml

import (
	"bytes"
	"debug/elf"
	"encoding/binary"
	"errors"
	"fmt"
	"math/bits"
	"os"
	"slices"
	"time"
	"unsafe"

	"golang.org/x/sys/unix"
)

// In user-mode Linux, reading the clock requires a system call, which is slow there, and a Go program that wakes up reads it
// five to ten times. On other machines, the vDSO, which is kernel code in each process, reads the CPU's counter instead. This file provides
// such a vDSO for the guest: PID 1 writes the code to the page that all processes share, and keeps the conversion from ticks to nanoseconds
// in sync with the kernel's clock.

func ticks() uint64               // the CPU's time stamp counter
func gettimeCode() unsafe.Pointer // address of the code for the vDSO

// line defines the conversion of ticks to nanoseconds: at + (ticks - from) * slope / 2^32. It has the same layout in the vDSO.
type line struct {
	Seq   uint32 // odd during updates, and when programs must use the system call
	_     uint32
	From  uint64    // ticks
	Slope uint64    // nanoseconds per tick, times 2^32
	At    [2]uint64 // nanoseconds: CLOCK_REALTIME, CLOCK_MONOTONIC
}

const (
	codeSize   = 192                // larger than gettime; the bytes after it are copied, but never executed
	lineMark   = 0x6c696e656c696e65 // placeholder in gettime for the address of the line
	clockEvery = 2 * time.Second
	// A larger difference between the line and the kernel's clocks means that the host was suspended or the time was set.
	clockOff = time.Millisecond
)

// clock maintains the line.
type clock struct {
	mem   *os.File // the memory of the guest
	at    int64    // offset of the line in it
	last  line
	since reading // when the line was calculated
}

// reading has the values of the kernel's clocks in nanoseconds, and the counter at that time.
type reading struct{ ticks, real, mono uint64 }

// read returns the fastest of several readings, because the process may be interrupted during one.
func read() (r reading, err error) {
	best := ^uint64(0)
	for range 20 {
		var mono, real, again unix.Timespec
		start := ticks()
		if err := errors.Join(unix.ClockGettime(unix.CLOCK_MONOTONIC, &mono), unix.ClockGettime(unix.CLOCK_REALTIME, &real),
			unix.ClockGettime(unix.CLOCK_MONOTONIC, &again)); err != nil {
			return r, err
		}
		if took := ticks() - start; took < best {
			best, r = took, reading{start + took/2, uint64(real.Nano()), uint64(mono.Nano()+again.Nano()) / 2}
		}
	}
	return r, nil
}

// speedUpClock gives all processes of the guest a clock that needs no system calls.
func speedUpClock() error {
	vdso, err := vdsoAddress()
	if err != nil {
		return err
	}
	frame, err := frameOf(vdso)
	if err != nil {
		return err
	}
	if err := unix.Mknod("/dev/mem", unix.S_IFCHR|0o600, int(unix.Mkdev(1, 1))); err != nil && !errors.Is(err, os.ErrExist) {
		return err
	}
	c := &clock{last: line{Seq: 1}}
	if c.mem, err = os.OpenFile("/dev/mem", os.O_RDWR, 0); err != nil {
		return err
	}
	if c.since, err = read(); err == nil {
		err = c.install(vdso, frame)
	}
	if err != nil {
		c.mem.Close()
		return err
	}
	go c.keep()
	return nil
}

// vdsoAddress returns the address of the vDSO, which is the same in all processes of a guest.
func vdsoAddress() (uint64, error) {
	auxv, err := os.ReadFile("/proc/self/auxv")
	if err != nil {
		return 0, err
	}
	const sysinfoEHDR = 33 // AT_SYSINFO_EHDR, getauxval(3)
	for ; len(auxv) >= 16; auxv = auxv[16:] {
		if binary.LittleEndian.Uint64(auxv) == sysinfoEHDR {
			return binary.LittleEndian.Uint64(auxv[8:]), nil
		}
	}
	return 0, errors.New("the kernel has no vDSO")
}

// frameOf returns the physical address of the page at an address of this process (Documentation/admin-guide/mm/pagemap.rst).
func frameOf(address uint64) (int64, error) {
	f, err := os.Open("/proc/self/pagemap")
	if err != nil {
		return 0, err
	}
	defer f.Close()
	size := uint64(os.Getpagesize())
	entry := make([]byte, 8)
	if _, err := f.ReadAt(entry, int64(address/size*8)); err != nil {
		return 0, err
	}
	const present, number = 1 << 63, 1<<55 - 1
	e := binary.LittleEndian.Uint64(entry)
	if e&present == 0 || e&number == 0 {
		return 0, errors.New("the kernel does not provide the physical address of the vDSO")
	}
	return int64(e & number * size), nil
}

// install writes the code, and a line that makes readers use the system call.
func (c *clock) install(vdso uint64, frame int64) error {
	page := make([]byte, os.Getpagesize())
	if _, err := c.mem.ReadAt(page, frame); err != nil {
		return err
	}
	entry, err := gettimeEntry(page)
	if err != nil {
		return err
	}
	size := binary.Size(line{})
	free := bytes.Index(page, make([]byte, size+codeSize+16))
	if free < 0 {
		return errors.New("the vDSO has no free space")
	}
	lineAt := int64(free+15) &^ 7 // after the existing code
	codeAt := lineAt + int64(size)

	code := bytes.Clone(unsafe.Slice((*byte)(gettimeCode()), codeSize))
	mark := bytes.Index(code, binary.LittleEndian.AppendUint64(nil, lineMark))
	if mark < 0 {
		return errors.New("the code has no placeholder for the address of the line")
	}
	binary.LittleEndian.PutUint64(code[mark:], vdso+uint64(lineAt))
	if _, err := c.mem.WriteAt(code, frame+codeAt); err != nil {
		return err
	}
	c.at = frame + lineAt
	if err := c.write(c.last); err != nil {
		return err
	}
	// jmp rel32: five bytes that replace a single instruction of the same length, so that a thread that is about to execute the next one is
	// not affected.
	jump := binary.LittleEndian.AppendUint32([]byte{0xe9}, uint32(codeAt-entry-5))
	_, err = c.mem.WriteAt(jump, frame+entry)
	return err
}

// gettimeEntry returns the offset of clock_gettime in the vDSO, if it consists of the expected system call.
func gettimeEntry(page []byte) (int64, error) {
	at, err := symbol(page, "__vdso_clock_gettime")
	if err != nil {
		return 0, err
	}
	// mov $__NR_clock_gettime,%eax; syscall; ret
	if !bytes.HasPrefix(page[at:], []byte{0xb8, unix.SYS_CLOCK_GETTIME, 0, 0, 0, 0x0f, 0x05, 0xc3}) {
		return 0, errors.New("the vDSO does not use a system call to read the clock")
	}
	return at, nil
}

func symbol(vdso []byte, name string) (int64, error) {
	f, err := elf.NewFile(bytes.NewReader(vdso))
	if err != nil {
		return 0, err
	}
	symbols, err := f.DynamicSymbols()
	if err != nil {
		return 0, err
	}
	i := slices.IndexFunc(symbols, func(s elf.Symbol) bool { return s.Name == name })
	if i < 0 {
		return 0, fmt.Errorf("the vDSO has no %s", name)
	}
	return int64(symbols[i].Value) & int64(len(vdso)-1), nil
}

// write updates the line so that readers never use a partial update: a guest has one CPU, and a process that runs while this one is
// interrupted finds an odd Seq.
func (c *clock) write(l line) error {
	b, err := binary.Append(nil, binary.LittleEndian, l)
	if err != nil {
		return err
	}
	const seq = 4
	busy := binary.LittleEndian.AppendUint32(nil, l.Seq|1)
	for _, part := range []struct {
		b  []byte
		at int64
	}{{busy, 0}, {b[seq:], seq}, {b[:seq], 0}} {
		if _, err := c.mem.WriteAt(part.b, c.at+part.at); err != nil {
			return err
		}
	}
	c.last = l
	return nil
}

// keep synchronises the line with the kernel's clock until the guest ends.
func (c *clock) keep() {
	for wait := 50 * time.Millisecond; ; wait = min(2*wait, clockEvery) {
		time.Sleep(wait)
		r, err := read()
		if err == nil {
			var l line
			if l, err = follow(c.last, c.since, r, 2*wait); err == nil {
				c.since = r
				err = c.write(l)
			}
		}
		if err != nil {
			c.last.Seq |= 1
			_ = c.write(c.last)
			return
		}
	}
}

// follow calculates a line from the current value of the last one, calculated at reading since, at reading r, to the expected value of the
// clock some time later, so that processes never see a jump.
func follow(last line, since, r reading, within time.Duration) (line, error) {
	ticks, ns := r.ticks-since.ticks, r.mono-since.mono
	if r.ticks <= since.ticks || r.mono < since.mono || ns >= ticks {
		return line{}, errors.New("the counter does not run, or is slower than one tick per nanosecond")
	}
	slope, _ := bits.Div64(ns>>32, ns<<32, ticks)
	l := line{Seq: last.Seq&^1 + 2, From: r.ticks, At: [2]uint64{r.real, r.mono}}
	if last.Seq&1 == 0 {
		hi, lo := bits.Mul64(r.ticks-last.From, last.Slope)
		gone := hi<<32 + lo>>32
		for i, at := range last.At {
			l.At[i] = at + gone
		}
		behind := time.Duration(r.mono - l.At[unix.CLOCK_MONOTONIC])
		if set := time.Duration(r.real - l.At[unix.CLOCK_REALTIME]); max(behind.Abs(), set.Abs()) > clockOff {
			return line{}, fmt.Errorf("the line is %v behind the clock, and %v behind the wall clock", behind, set)
		}
		slope += uint64(int64(float64(slope) * behind.Seconds() / within.Seconds()))
	}
	l.Slope = slope
	return l, nil
}
