package splice

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"unsafe"

	"github.com/cilium/ebpf"
	"github.com/cilium/ebpf/rlimit"
	"golang.org/x/sys/unix"

	"github.com/drover-lb/drover/internal/host/tcfilter"
)

// maxFlows limits the entries of a table, including those that have ended within [linger]. The maps are preallocated, which takes
// 30 MiB: some kernels refill the memory of other maps only once per tick.
const maxFlows = 1 << 16

// table has the maps of one role. They are pinned, because a successor of this process may not open a map by its ID.
type table struct {
	flows *ebpf.Map // entries, by their client tuple
	links *ebpf.Map // client tuples, by the upstream tuple
}

// pinPrefix returns the beginning of the paths of a role's maps. Network namespaces may share the file system. The number is the version
// of the layout.
func pinPrefix(dir, role string) string {
	var ns unix.Stat_t
	_ = unix.Stat("/proc/thread-self/ns/net", &ns) // without /proc, there is one name for all
	return filepath.Join(dir, fmt.Sprintf("drover_%s1_%d_", role, ns.Ino))
}

// openMap opens a pinned hash map, or creates it. With an empty path, it is not pinned.
func openMap(path string, keySize, valueSize uintptr) (*ebpf.Map, error) {
	_ = rlimit.RemoveMemlock() // Linux before 5.11 counts maps as locked memory
	if path != "" {
		if m, err := ebpf.LoadPinnedMap(path, nil); err == nil {
			return m, nil
		}
		var dir unix.Statfs_t // checked first, because the agent tries every second, and a map is large
		if err := unix.Statfs(filepath.Dir(path), &dir); err != nil || uint32(dir.Type) != unix.BPF_FS_MAGIC {
			return nil, fmt.Errorf("%[1]s is not a BPF file system (fix: mount -t bpf bpf %[1]s)", filepath.Dir(path))
		}
	}
	m, err := ebpf.NewMap(&ebpf.MapSpec{
		Name: "drover_splice", Type: ebpf.Hash, KeySize: uint32(keySize), ValueSize: uint32(valueSize), MaxEntries: maxFlows,
	})
	if err != nil {
		return nil, tcfilter.Explain("BPF maps (CONFIG_BPF_SYSCALL)", err)
	}
	if path == "" {
		return m, nil
	}
	if err := m.Pin(path); err != nil {
		_ = m.Close()
		return nil, fmt.Errorf("failed to pin a BPF map: %w", err)
	}
	return m, nil
}

// openTable opens the maps with a prefix; "" for maps that are not pinned.
func openTable(prefix string) (*table, error) {
	flowsPath, linksPath := "", ""
	if prefix != "" {
		flowsPath, linksPath = prefix+"flows", prefix+"links"
	}
	flows, err := openMap(flowsPath, unsafe.Sizeof(tuple{}), unsafe.Sizeof(entry{}))
	if err != nil {
		return nil, err
	}
	links, err := openMap(linksPath, unsafe.Sizeof(tuple{}), unsafe.Sizeof(tuple{}))
	if err != nil {
		_ = flows.Close()
		return nil, err
	}
	return &table{flows, links}, nil
}

func (t *table) close() {
	_ = t.flows.Close()
	_ = t.links.Close()
}

// pinned reports whether an earlier process has left maps with a prefix.
func pinned(prefix string) bool {
	_, err := os.Stat(prefix + "flows")
	return err == nil
}

// unpin removes the maps with a prefix, as soon as no program uses them.
func unpin(prefix string) error {
	var errs []error
	for _, name := range []string{"links", "flows"} {
		if err := os.Remove(prefix + name); err != nil && !errors.Is(err, fs.ErrNotExist) {
			errs = append(errs, err)
		}
	}
	return errors.Join(errs...)
}

// add adds an entry. A link never exists without its entry, even if the process is killed.
func (t *table) add(e *entry) error {
	if err := t.flows.Put(&e.Client, e); err != nil {
		return err
	}
	err := t.links.Put(&e.Upstream, &e.Client)
	if err != nil {
		_ = t.flows.Delete(&e.Client)
	}
	return err
}

// read updates e from the kernel. It keeps e if that fails.
func (t *table) read(e *entry) {
	key := e.Client
	_ = t.flows.Lookup(&key, e)
}

// end marks an entry as ended. It has just been read.
func (t *table) end(e *entry) {
	e.State = ended
	_ = t.flows.Update(&e.Client, e, ebpf.UpdateExist) // otherwise it stays active until its removal
}

func (t *table) remove(e *entry) {
	_ = t.links.Delete(&e.Upstream) // fails only for a missing key
	_ = t.flows.Delete(&e.Client)
}

func (t *table) all() ([]entry, error) {
	var out []entry
	var key tuple
	var e entry
	it := t.flows.Iterate()
	for it.Next(&key, &e) {
		out = append(out, e)
	}
	return out, it.Err()
}
