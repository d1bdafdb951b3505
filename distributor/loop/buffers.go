package loop

import (
	"math/bits"
	"sync/atomic"
)

// Sizes of buffers: powers of two from 512 bytes on. Those above 1 MiB are not reused.
const (
	smallest = 512
	classes  = 12
	keepFree = 16 << 20 // maximum number of bytes in unused buffers
)

// buffers lends memory to connections with pending data. It must only be used by one loop.
type buffers struct {
	free   [classes][][]byte
	unused int // bytes in free
	lent   int // bytes

	shared    *Memory // nil: the loop has defaultLimit for itself
	published int     // the part of lent that shared counts
}

// Memory is a budget for the buffers of several loops. They read less at once as it fills up; their user must enforce it.
type Memory struct {
	limit, keepFree int
	maxGrowing      int // per loop; see [Conn.limitNearby]; 0: no limit
	used            atomic.Int64
	socketShortage  atomic.Uint32
}

const (
	defaultLimit = 256 << 20
	// publishStep is by how much the buffers of a loop change before other loops see it. Small requests thus share no cache line.
	publishStep = 256 << 10
)

// NewMemory returns a budget of limit bytes for a number of loops.
func NewMemory(limit, loops int) *Memory {
	return &Memory{limit: limit, keepFree: min(keepFree, limit/4/loops)}
}

// Share makes the loop's buffers count against m. Call it before Run.
func (l *Loop) Share(m *Memory) { l.pool.shared = m }

// count adds n to the lent bytes.
func (p *buffers) count(n int) {
	p.lent += n
	if change := p.lent - p.published; (change >= publishStep || change <= -publishStep) && p.shared != nil {
		p.shared.used.Add(int64(change))
		p.published = p.lent
	}
}

func (p *buffers) maxUnused() int {
	if p.shared == nil {
		return keepFree
	}
	return p.shared.keepFree
}

// Usage returns the size of the buffers of all loops that share a budget with this one, and that budget, in bytes.
func (l *Loop) Usage() (used, limit int) {
	p := &l.pool
	if p.shared == nil {
		return p.lent, defaultLimit
	}
	return int(p.shared.used.Load()) + p.lent - p.published, p.shared.limit
}

func classOf(size int) int { return bits.Len(uint(max(size, 1)-1) / smallest) }

// get returns an empty buffer with a capacity of at least size bytes.
func (p *buffers) get(size int) []byte {
	c := classOf(size)
	size = smallest << c
	p.count(size)
	if c >= classes || len(p.free[c]) == 0 {
		return make([]byte, 0, size)
	}
	p.unused -= size
	return p.take(c)
}

func (p *buffers) take(class int) []byte {
	list := p.free[class]
	b := list[len(list)-1]
	list[len(list)-1] = nil
	p.free[class] = list[:len(list)-1]
	return b
}

// put takes back a buffer from get; b may be nil.
func (p *buffers) put(b []byte) {
	if cap(b) == 0 {
		return
	}
	p.count(-cap(b))
	c := classOf(cap(b))
	if c >= classes || cap(b) != smallest<<c {
		return
	}
	p.free[c] = append(p.free[c], b[:0])
	p.unused += cap(b)
	// Make room in the other classes first, so that the remains of a burst do not displace the size that is needed now.
	for other := (c + 1) % classes; p.unused > p.maxUnused(); {
		if len(p.free[other]) == 0 {
			other = (other + 1) % classes
			continue
		}
		p.unused -= cap(p.take(other))
	}
}

// add appends b to the buffer to, and replaces it with a larger one if necessary.
func (p *buffers) add(to, b []byte) []byte {
	if len(to)+len(b) > cap(to) {
		more := append(p.get(len(to)+len(b)), to...)
		p.put(to)
		to = more
	}
	return append(to, b...)
}

// Crowded reports whether a quarter of the budget is in use, so that each connection may buffer only a little.
func (l *Loop) Crowded() bool {
	used, limit := l.Usage()
	return used >= limit/4
}

// Buffered returns the size in bytes of all buffers that are in use.
func (l *Loop) Buffered() int { return l.pool.lent }

// Hold appends b to the buffered data of a connection. The loop lends the memory until Free.
func (l *Loop) Hold(held, b []byte) []byte { return l.pool.add(held, b) }

// Lend returns an empty buffer for size bytes, which must not grow beyond that. The loop lends the memory until Free.
func (l *Loop) Lend(size int) []byte { return l.pool.get(size) }

// Free returns the memory of a buffer from Hold or Lend.
func (l *Loop) Free(held []byte) { l.pool.put(held) }
