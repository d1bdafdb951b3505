package uml

import (
	"bytes"
	"encoding/binary"
	"os"
	"path/filepath"
)

// Before Linux 6.13, user-mode Linux restores the floating-point registers of a process from a buffer of a fixed size. The host rejects a
// buffer that is smaller than its own XSAVE area (xstateregs_set in arch/x86/kernel/fpu/regset.c), so on a CPU with AMX, PID 1 dies at
// once. The host cuts a larger size down to its own, and ignores the additional bytes unless a process uses AMX, for which a guest has no
// permission.
const (
	fixedRegisterSize = 2696
	ampleRegisterSize = 1 << 16
)

// setRegisters is the instruction mov $PTRACE_SETREGSET,%edi.
var setRegisters = []byte{0xbf, 0x05, 0x42, 0, 0}

// programForCPU returns the path of a program that runs the kernel on this CPU: its own, or an adapted copy in dir.
func (k Kernel) programForCPU(dir string) (string, error) {
	if cpu, _ := os.ReadFile("/proc/cpuinfo"); !bytes.Contains(cpu, []byte(" amx_tile")) {
		return k.Binary, nil
	}
	b, err := os.ReadFile(k.Binary)
	if err != nil || !widenRegisters(b) {
		return k.Binary, err
	}
	path := filepath.Join(dir, filepath.Base(k.Binary))
	return path, os.WriteFile(path, b, 0o700)
}

// widenRegisters replaces the size that a kernel passes to PTRACE_SETREGSET. It reports false if the kernel has no fixed size.
func widenRegisters(program []byte) bool {
	const reach = 32 // bytes of the instructions that prepare one call
	call := bytes.Index(program, setRegisters)
	if call < 0 {
		return false
	}
	near := program[max(call-reach, 0):min(call+reach, len(program))]
	size := bytes.Index(near, binary.LittleEndian.AppendUint32(nil, fixedRegisterSize))
	if size >= 0 {
		binary.LittleEndian.PutUint32(near[size:], ampleRegisterSize)
	}
	return size >= 0
}
