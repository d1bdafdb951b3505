package loop

import "math/bits"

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
}

func classOf(size int) int { return bits.Len(uint(max(size, 1)-1) / smallest) }

// get returns an empty buffer with a capacity of at least size bytes.
func (p *buffers) get(size int) []byte {
	c := classOf(size)
	size = smallest << c
	p.lent += size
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
	p.lent -= cap(b)
	c := classOf(cap(b))
	if c >= classes || cap(b) != smallest<<c {
		return
	}
	p.free[c] = append(p.free[c], b[:0])
	p.unused += cap(b)
	// Make room in the other classes first, so that the remains of a burst do not displace the size that is needed now.
	for other := (c + 1) % classes; p.unused > keepFree; {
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

// crowded is the total size of pending data above which each connection may buffer less.
const crowded = 64 << 20

// Crowded reports whether so much data is pending in total that each connection may buffer only a little.
func (l *Loop) Crowded() bool { return l.pool.lent >= crowded }

// Buffered returns the size in bytes of all buffers that are in use.
func (l *Loop) Buffered() int { return l.pool.lent }

// Hold appends b to the buffered data of a connection. The loop lends the memory until Free.
func (l *Loop) Hold(held, b []byte) []byte { return l.pool.add(held, b) }

// Lend returns an empty buffer for size bytes, which must not grow beyond that. The loop lends the memory until Free.
func (l *Loop) Lend(size int) []byte { return l.pool.get(size) }

// Free returns the memory of a buffer from Hold or Lend.
func (l *Loop) Free(held []byte) { l.pool.put(held) }
