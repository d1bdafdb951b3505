package main

import (
	"encoding/binary"
	"errors"
	"fmt"
	"math/bits"

	"github.com/cilium/ebpf"
	"github.com/cilium/ebpf/asm"

	"github.com/drover-lb/drover/internal/host/tcfilter"
)

// sitePort is the port of the whole sites at vip4.
const sitePort = 80

// slotHash is the function with which the shortcut hashes a flow of TCP and IPv4: a constant, and the factors of the ports, the source and
// the destination.
type slotHash [4]uint64

// inFirstPart reports whether the slot of a client of a site is in the first of a number of parts of the table.
func (h *slotHash) inFirstPart(from [4]byte, port uint16, parts int) bool {
	word := func(b [4]byte) uint64 { return uint64(binary.NativeEndian.Uint32(b[:])) }
	ports := [4]byte{byte(port >> 8), byte(port), 0, sitePort}
	part, _ := bits.Mul64(h[0]+h[1]*word(ports)+h[2]*word(from)+h[3]*word(vip4.As4()), uint64(parts))
	return part == 0
}

// readSlotHash reads the director's random hash function from a loaded program.
func readSlotHash() (*slotHash, error) {
	for id, err := ebpf.ProgramGetNextID(0); err == nil; id, err = ebpf.ProgramGetNextID(id) {
		p, err := ebpf.NewProgramFromID(id)
		if err != nil {
			continue // it has just been released
		}
		info, err := p.Info()
		_ = p.Close()
		if err != nil || info.Name != tcfilter.ShortcutIngress.Name {
			continue
		}
		code, err := info.Instructions()
		if err != nil {
			return nil, fmt.Errorf("failed to read the shortcut's program: %w", err)
		}
		return parseSlotHash(code)
	}
	return nil, errors.New("the shortcut has no program")
}

// parseSlotHash finds the first instructions of findSlot in package shortcut: a constant, and then for each word of the flow a load, a
// constant, a multiplication and an addition.
func parseSlotHash(code asm.Instructions) (*slotHash, error) {
	const step = 4
	multiplies := func(i int) bool {
		return i+1 < len(code) && code[i].IsConstantLoad(asm.DWord) && code[i+1].OpCode == asm.Mul.Op(asm.RegSource)
	}
	for i := range code {
		h, words := slotHash{uint64(code[i].Constant)}, 0
		for at := i + 2; multiplies(at); at += step {
			words++
			h[min(words, len(h)-1)] = uint64(code[at].Constant)
		}
		if code[i].IsConstantLoad(asm.DWord) && words == len(h)-1 {
			return &h, nil
		}
	}
	return nil, errors.New("the shortcut has another hash function: adapt parseSlotHash to its findSlot")
}
