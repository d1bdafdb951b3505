package trends

import (
	"math"
	"slices"
)

// blockSize divides the lengths of all rings.
const blockSize = 60

// ring has the latest values of a column. It stores step i at index i modulo its length.
type ring []block

// block is a part of a ring. It needs no memory for its values while they are all the same, as for an idle service.
type block struct {
	values *[blockSize]float32 // nil if all equal same
	same   float32
}

// rings returns a ring of unknown values for each column.
func rings(columns, length int) []ring {
	out := make([]ring, columns)
	for i := range out {
		out[i] = slices.Repeat(ring{{same: float32(math.NaN())}}, length/blockSize)
	}
	return out
}

func (r ring) at(step int) float32 {
	b := &r[step/blockSize%len(r)]
	if b.values == nil {
		return b.same
	}
	return b.values[step%blockSize]
}

func (r ring) set(step int, v float32) {
	differs := func(x float32) bool { return math.Float32bits(x) != math.Float32bits(v) } // NaN does not equal itself
	b := &r[step/blockSize%len(r)]
	if b.values == nil {
		if !differs(b.same) {
			return
		}
		b.values = (*[blockSize]float32)(slices.Repeat([]float32{b.same}, blockSize))
	}
	b.values[step%blockSize] = v
	if step%blockSize == blockSize-1 && !slices.ContainsFunc(b.values[:], differs) {
		*b = block{same: v}
	}
}
