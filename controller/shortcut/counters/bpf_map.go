package counters

import (
	"fmt"
	"unsafe"

	"golang.org/x/sys/unix"
)

// The commands that only read counters make these few system calls themselves, because a BPF library would slow down their start.

// mapName identifies the map of a network namespace.
type mapName [unix.BPF_OBJ_NAME_LEN]byte

// ownName returns the name for the network namespace of the calling thread.
func ownName() (name mapName, err error) {
	var ns unix.Stat_t
	if err := unix.Stat("/proc/thread-self/ns/net", &ns); err != nil {
		return name, fmt.Errorf("failed to identify the network namespace: %w", err)
	}
	copy(name[:], fmt.Sprintf("drover_%08x", uint32(ns.Ino)))
	return name, nil
}

func bpf[T any](command uintptr, attr *T) (int, error) {
	n, _, errno := unix.Syscall(unix.SYS_BPF, command, uintptr(unsafe.Pointer(attr)), unsafe.Sizeof(*attr))
	if errno != 0 {
		return -1, errno
	}
	return int(n), nil
}

// createMap returns the file descriptor of a new array of cells.
func createMap(name mapName, cells uint32) (int, error) {
	return bpf(unix.BPF_MAP_CREATE, &struct {
		kind, keySize, valueSize, entries, flags, _, _ uint32
		name                                           mapName
	}{kind: unix.BPF_MAP_TYPE_ARRAY, keySize: 4, valueSize: cellSize, entries: cells, flags: unix.BPF_F_MMAPABLE, name: name})
}

// mapInfo is the start of struct bpf_map_info.
type mapInfo struct {
	kind, _, _, valueSize, entries, _ uint32
	name                              mapName
}

// findMap returns the newest array of cells with a name; fd is -1 if there is none, or without CAP_SYS_ADMIN.
func findMap(name mapName) (fd int, cells uint32) {
	fd = -1
	for id := uint32(0); ; {
		next := struct{ after, id, _ uint32 }{after: id}
		if _, err := bpf(unix.BPF_MAP_GET_NEXT_ID, &next); err != nil {
			return fd, cells
		}
		id = next.id
		candidate, err := bpf(unix.BPF_MAP_GET_FD_BY_ID, &[3]uint32{id})
		if err != nil {
			continue // deleted meanwhile
		}
		info := describeMap(candidate)
		if info.name == name && info.kind == unix.BPF_MAP_TYPE_ARRAY && info.valueSize == cellSize {
			fd, candidate = candidate, fd
			cells = info.entries
		}
		if candidate >= 0 {
			_ = unix.Close(candidate)
		}
	}
}

// describeMap returns the zero value after an error.
func describeMap(fd int) *mapInfo {
	info := new(mapInfo)
	_, _ = bpf(unix.BPF_OBJ_GET_INFO_BY_FD, &struct {
		fd, size uint32
		info     *mapInfo
	}{fd: uint32(fd), size: uint32(unsafe.Sizeof(*info)), info: info})
	return info
}
