package fence

import (
	"errors"
	"fmt"
	"net/netip"

	"github.com/cilium/ebpf"
	"github.com/cilium/ebpf/asm"

	"github.com/drover-lb/drover/internal/host/tcfilter"
)

// minAddresses is the number of addresses for which a new fence reserves room.
const minAddresses = 256

// reserve makes room for n addresses. The maps are preallocated, because otherwise an update takes memory from a small reserve, and fails
// when that is empty. Larger maps need new programs, which the next call of attach puts in the place of the old ones.
func (f *Fence) reserve(n int) error {
	if f.addrMap != nil && n <= int(f.addrMap.MaxEntries()) {
		return nil
	}
	size := uint32(min(2*n, MaxAddresses))
	addrs, err := ebpf.NewMap(&ebpf.MapSpec{Name: "fence_addrs", Type: ebpf.Hash, KeySize: 16, ValueSize: 4, MaxEntries: size})
	addrs4, err4 := ebpf.NewMap(&ebpf.MapSpec{Name: "fence_addrs4", Type: ebpf.Hash, KeySize: 4, ValueSize: 4, MaxEntries: size})
	err = errors.Join(err, err4)
	for a, index := range f.addrs {
		if err == nil {
			err = guard(addrs, addrs4, a, index)
		}
	}
	if err != nil {
		return errors.Join(fmt.Errorf("failed to make room for %d addresses: %w", n, err), addrs.Close(), addrs4.Close())
	}
	_, _ = f.addrMap.Close(), f.addr4Map.Close() // attached programs keep them
	f.addrMap, f.addr4Map = addrs, addrs4
	t := tables{addrs, addrs4, f.groupMap, f.countMap}
	f.arriving = tcfilter.NewProgram(func(w *tcfilter.Writer) asm.Instructions { return arriving(w, t, asm.FnKtimeGetBootNs) })
	f.leaving = tcfilter.NewProgram(func(w *tcfilter.Writer) asm.Instructions { return leaving(w, t, asm.FnKtimeGetBootNs) })
	return nil
}

// guard adds an address with the index of its group.
func guard(addrs, addrs4 *ebpf.Map, a netip.Addr, index uint32) error {
	if a := a.Unmap(); a.Is4() {
		if err := addrs4.Put(a.As4(), index); err != nil {
			return err
		}
	}
	return addrs.Put(a.As16(), index)
}

// unguard removes an address.
func (f *Fence) unguard(a netip.Addr) error {
	err := f.addrMap.Delete(a.As16())
	if a := a.Unmap(); a.Is4() && (err == nil || errors.Is(err, ebpf.ErrKeyNotExist)) {
		err = f.addr4Map.Delete(a.As4())
	}
	if errors.Is(err, ebpf.ErrKeyNotExist) {
		return nil
	}
	return err
}
