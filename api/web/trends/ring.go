package trends

import (
	"math"
	"slices"
)

// blockSize divides the lengths of all rings.
const blockSize = 120

// ring has the latest values of a column. It stores step i at index i modulo its length.
type ring []block

// block is a part of a ring. It needs no memory for its values while they are all the same, as for an idle service.
type block struct {
	values *[blockSize]sample // nil if all equal same
	same   sample
}

// sample is an unsigned floating-point number with 6 bits of exponent and 10 of mantissa. From 1e-7 to 1e12, its error is below 0.05 %,
// which is less than the three digits of a chart show. Integers up to 2048 are exact.
type sample uint16

const (
	unknown sample = math.MaxUint16 // NaN
	// droppedBits is the number of bits of the mantissa of a float32 that a sample lacks.
	droppedBits = 13
	// sampleOffset is the float32 without these bits that corresponds to the sample 0.
	sampleOffset = (127 - 24) << 10
)

// sampleOf returns the sample that is nearest to v.
func sampleOf(v float32) sample {
	switch {
	case math.IsNaN(float64(v)) || math.IsInf(float64(v), 0):
		return unknown
	case v <= 0:
		return 0
	}
	rounded := int((math.Float32bits(v) + 1<<(droppedBits-1)) >> droppedBits)
	return sample(min(max(rounded-sampleOffset, 0), int(unknown)-1))
}

func (s sample) value() float32 {
	switch s {
	case 0:
		return 0
	case unknown:
		return float32(math.NaN())
	}
	return math.Float32frombits((uint32(s) + sampleOffset) << droppedBits)
}

// rings returns a ring of unknown values for each column.
func rings(columns, length int) []ring {
	out := make([]ring, columns)
	for i := range out {
		out[i] = slices.Repeat(ring{{same: unknown}}, length/blockSize)
	}
	return out
}

func (r ring) at(step int) float32 {
	b := &r[step/blockSize%len(r)]
	if b.values == nil {
		return b.same.value()
	}
	return b.values[step%blockSize].value()
}

func (r ring) set(step int, v float32) {
	s := sampleOf(v)
	b := &r[step/blockSize%len(r)]
	if b.values == nil {
		if s == b.same {
			return
		}
		b.values = (*[blockSize]sample)(slices.Repeat([]sample{b.same}, blockSize))
	}
	b.values[step%blockSize] = s
	if step%blockSize == blockSize-1 && !slices.ContainsFunc(b.values[:], func(x sample) bool { return x != s }) {
		*b = block{same: s}
	}
}
