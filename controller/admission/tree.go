package admission

import (
	"encoding/binary"
	"fmt"

	"github.com/cilium/ebpf"
	"golang.org/x/sys/unix"
)

// nodeRows is the number of rows in a node. A table of a million rows then takes five lookups.
const nodeRows = 16

// tree is a [table] in the kernel: an array of nodes. The leaves have its rows. The other nodes have the first key of each child, with the
// child's index as the value. The last node of a level repeats its last row.
type tree struct {
	*ebpf.Map
	root, rootRows, depth int
}

// loadTree copies a table into the kernel.
func loadTree(t *table) (*tree, error) {
	out, level := new(tree), t
	var words []uint32
	for {
		parents := &table{keyWords: t.keyWords}
		for first := 0; first < level.rows(); first += nodeRows {
			out.root = len(words) / (nodeRows * t.rowWords())
			key, _ := level.row(first)
			parents.words = append(append(parents.words, key...), uint32(out.root))
			for i := range nodeRows {
				key, value := level.row(min(first+i, level.rows()-1))
				words = append(append(words, key...), value)
			}
		}
		out.depth++
		if parents.rows() == 1 {
			out.rootRows = level.rows()
			return out, out.create(words, 4*nodeRows*t.rowWords())
		}
		level = parents
	}
}

// create makes the map. A mapping fills it without a system call for each node.
func (t *tree) create(words []uint32, nodeSize int) (err error) {
	t.Map, err = ebpf.NewMap(&ebpf.MapSpec{Name: "drover_ranges", Type: ebpf.Array, KeySize: 4, ValueSize: uint32(nodeSize),
		MaxEntries: uint32(t.root + 1), Flags: unix.BPF_F_MMAPABLE})
	if err != nil {
		return err
	}
	memory, err := unix.Mmap(t.FD(), 0, 4*len(words), unix.PROT_READ|unix.PROT_WRITE, unix.MAP_SHARED)
	if err != nil {
		_ = t.Close()
		return fmt.Errorf("failed to map a table of %d bytes: %w", 4*len(words), err)
	}
	for i, word := range words {
		binary.NativeEndian.PutUint32(memory[4*i:], word)
	}
	_ = unix.Munmap(memory) // it only fails for an invalid range
	return nil
}
