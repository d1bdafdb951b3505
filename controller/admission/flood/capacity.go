package flood

import "github.com/drover-lb/drover/internal/host/memlimit"

const (
	// entrySize is the memory of an entry in bytes, with its share of the hash table. It need not be exact, because the capacity is
	// measured again while the table grows.
	entrySize = 320
	// The reserve for all other programs is 1/reserveShare of the memory, and at least minReserve bytes.
	reserveShare, minReserve = 20, 48 << 20
	// A table with less than 1/smallShare of the memory is never limited, whatever other programs use.
	smallShare = 32
)

// Capacity is the number of entries that a director has memory for.
type Capacity struct {
	Others int64 `json:"others"` // beyond it, only served clients get new flows
	Served int64 `json:"served"` // beyond it, nobody does; these clients may use half of the reserve
}

// capacityOf returns the capacity of a host whose table has some entries.
func capacityOf(memory memlimit.Host, entries int64) Capacity {
	reserve, small := max(memory.Total/reserveShare, minReserve), memory.Total/smallShare/entrySize
	return Capacity{
		Others: max(entries+(memory.Available-reserve)/entrySize, small),
		Served: max(entries+(memory.Available-reserve/2)/entrySize, small+small/4),
	}
}

// differsFrom reports whether the difference to another capacity is worth a message.
func (c Capacity) differsFrom(o Capacity) bool {
	return max(c.Others-o.Others, o.Others-c.Others) > min(c.Others/16, (c.Served-c.Others)/4)
}
