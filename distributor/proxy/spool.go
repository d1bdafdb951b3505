package proxy

import "github.com/drover-lb/drover/distributor/internal/message"

// spool keeps the parts of a body that cannot be passed on yet, merged into one, in memory of the loop.
type spool struct {
	data      []byte
	taken     int // bytes of data that were passed on
	following int64
	trailers  []byte // packed
	end       bool
}

func (s *spool) add(w *worker, p message.Part) {
	if len(p.Data) > 0 {
		if s.taken > 0 && len(s.data)+len(p.Data) > cap(s.data) {
			s.data, s.taken = s.data[:copy(s.data, s.data[s.taken:])], 0
		}
		s.data, s.following = w.Hold(s.data, p.Data), p.Following
	}
	s.end = p.End
	if p.Trailers != nil {
		w.packed = p.Trailers.Pack(w.packed[:0])
		s.trailers = w.Hold(nil, w.packed)
	}
}

// used reports whether there is anything to pass on.
func (s *spool) used() bool { return len(s.data) > s.taken || s.end }

// len returns the number of bytes to pass on.
func (s *spool) len() int { return len(s.data) - s.taken }

func (s *spool) size() int { return cap(s.data) + cap(s.trailers) }

// part returns the content. Its trailers are valid until the next call for any spool of the worker.
func (s *spool) part(w *worker) message.Part {
	p := message.Part{Data: s.data[s.taken:], Following: s.following, End: s.end}
	if s.trailers != nil {
		w.spooledTrailers.Unpack(s.trailers)
		p.Trailers = &w.spooledTrailers
	}
	return p
}

func (s *spool) free(w *worker) {
	w.Free(s.data)
	w.Free(s.trailers)
	*s = spool{}
}

// holdRequest returns a packed copy of a request, in memory of the loop.
func (w *worker) holdRequest(r *message.Request) []byte {
	return r.Pack(w.Lend(r.PackedSize()))
}
