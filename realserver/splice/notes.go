package splice

import (
	"encoding/binary"
	"os"
	"time"

	"github.com/drover-lb/drover/internal/directreturn"
)

// note is what a successor of this process needs in addition to an entry.
type note struct {
	distributor uint64 // hash of its name
	timeout     time.Duration
	data        []byte // of the distributor
}

// notes is a file in the runtime directory, with one slot for each flow.
//
// Layout of a slot: ID 8 | distributor 8 | timeout 8 | length of the data 8 | data.
type notes struct {
	file *os.File
	free []uint32
	size uint32 // slots
}

const (
	noteHeader = 32
	noteSize   = noteHeader + directreturn.MaxNote
)

// openNotes opens the file, in which some slots are in use.
func openNotes(path string, used map[uint32]bool) (*notes, error) {
	f, err := os.OpenFile(path, os.O_RDWR|os.O_CREATE, 0o600)
	if err != nil {
		return nil, err
	}
	n := &notes{file: f}
	for slot := range used {
		n.size = max(n.size, slot+1)
	}
	for slot := range n.size {
		if !used[slot] {
			n.free = append(n.free, slot)
		}
	}
	return n, nil
}

// take returns an unused slot.
func (n *notes) take() (slot uint32) {
	if last := len(n.free) - 1; last >= 0 {
		slot, n.free = n.free[last], n.free[:last]
		return slot
	}
	n.size++
	return n.size - 1
}

func (n *notes) release(slot uint32) { n.free = append(n.free, slot) }

func (n *notes) write(e *entry, x note) error {
	var b [noteSize]byte
	for i, number := range [...]uint64{e.ID, x.distributor, uint64(x.timeout), uint64(len(x.data))} {
		binary.BigEndian.PutUint64(b[8*i:], number)
	}
	copy(b[noteHeader:], x.data)
	_, err := n.file.WriteAt(b[:], int64(e.Slot)*noteSize)
	return err
}

func (n *notes) read(e *entry) (x note, ok bool) {
	var b [noteSize]byte
	number := func(i int) uint64 { return binary.BigEndian.Uint64(b[8*i:]) }
	if _, err := n.file.ReadAt(b[:], int64(e.Slot)*noteSize); err != nil || number(0) != e.ID {
		return x, false
	}
	return note{number(1), time.Duration(number(2)), b[noteHeader:][:min(number(3), directreturn.MaxNote)]}, true
}
