package bypass

import (
	"encoding/binary"
	"iter"

	"golang.org/x/sys/unix"

	"github.com/drover-lb/drover/internal/host/sockdiag"
)

// attributes is a sequence of netlink attributes. Its methods take the path of a nested one, and return zero if that is missing.
type attributes []byte

func (a attributes) get(path ...uint16) attributes { return sockdiag.Attribute(a, path...) }
func (a attributes) has(path ...uint16) bool       { return a.get(path...) != nil }
func (a attributes) text(path ...uint16) string    { return unix.ByteSliceToString(a.get(path...)) }

func (a attributes) number(path ...uint16) uint32 {
	if b := a.get(path...); len(b) == 4 {
		return binary.BigEndian.Uint32(b)
	}
	return 0
}

func (a attributes) handle() uint64 {
	if b := a.get(unix.NFTA_RULE_HANDLE); len(b) == 8 {
		return binary.BigEndian.Uint64(b)
	}
	return 0
}

// verdict reads the attribute for data, if that is a verdict.
func (a attributes) verdict(data uint16) (v verdict, ok bool) {
	found := a.get(data, unix.NFTA_DATA_VERDICT)
	return verdict{int32(found.number(unix.NFTA_VERDICT_CODE)), found.text(unix.NFTA_VERDICT_CHAIN)}, found != nil
}

// items returns the values of a list.
func (a attributes) items() iter.Seq[attributes] {
	return func(yield func(attributes) bool) {
		for len(a) >= unix.SizeofRtAttr {
			size := int(binary.NativeEndian.Uint16(a))
			if size < unix.SizeofRtAttr || size > len(a) || !yield(a[unix.SizeofRtAttr:size]) {
				return
			}
			a = a[min((size+3)&^3, len(a)):]
		}
	}
}
