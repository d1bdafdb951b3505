package loop

// batchSize is the size of the buffer in which several calls of [Conn.WriteVector] in one turn collect their records.
const batchSize = 128 << 10

// Encrypted reports whether the connection uses TLS.
func (c *Conn) Encrypted() bool { return c.secure != nil }

// WriteVector is like a [Conn.Write] of all parts joined together. On a connection with TLS, it encrypts them through one buffer for a
// record, which stays in the CPU's cache, and sends small amounts at the end of the turn.
func (c *Conn) WriteVector(parts [][]byte) {
	s := c.secure
	if s == nil || !s.canEncrypt() {
		for _, b := range parts {
			c.Write(b)
		}
		return
	}
	size := len(s.unsealed)
	for _, b := range parts {
		size += len(b)
	}
	c.makeRoom(sealedSize(size))
	if c.flags&(closed|closing|broken) != 0 {
		return
	}
	s.gatherRecords(parts)
	if len(c.out)-c.sent >= min(batchSize, c.loop.readSize()) {
		c.written()
	}
	c.mark()
}

// sealedSize returns an upper limit for the size of the records for n bytes.
func sealedSize(n int) int { return n + (n/maxRecord+1)*maxOverhead }

// makeRoom is like reserve, but avoids moving the pending data more than once per turn.
func (c *Conn) makeRoom(n int) {
	if len(c.out)+n > cap(c.out) && len(c.out) >= highWater && c.sendable() {
		c.send(nil)
	}
	if c.flags&(closed|closing|broken) != 0 {
		return
	}
	if len(c.out)+n > cap(c.out) && len(c.out) >= direct && c.flags&blocked == 0 {
		n = max(n, batchSize-len(c.out))
	}
	c.reserve(n)
}

// gatherRecords appends full records with the parts to the pending data. A short remainder waits for further writes of this turn.
func (s *security) gatherRecords(parts [][]byte) {
	pool := &s.c.loop.pool
	record := append(pool.get(maxRecord), s.unsealed...)
	pool.put(s.unsealed)
	s.unsealed, s.gathers = nil, true
	for _, b := range parts {
		for len(b) > 0 {
			n := min(len(b), maxRecord-len(record))
			record, b = append(record, b[:n]...), b[n:]
			if len(record) == maxRecord {
				_, _ = s.tls.Write(record) // socket errors are reported to the handler in another way
				record = record[:0]
			}
		}
	}
	if len(record) >= maxRecord/4 {
		_, _ = s.tls.Write(record)
	} else if len(record) > 0 {
		s.unsealed = pool.add(nil, record)
	}
	s.gathers = false
	pool.put(record)
}
