package nginx

import (
	"cmp"
	"errors"
	"strconv"

	"github.com/drover-lb/drover/cli/importer/proxymodel"
)

const headerCeiling = "a header can have at most 64 KiB"

// headerBuffers are the buffers into which the header of a request must fit.
type headerBuffers struct{ count, size int }

// headerLimit returns the limit of the listener. nginx uses the buffers of the default server until it has read the Host field, and
// then the buffers of the requested server, so the lowest values apply.
func (t *translator) headerLimit() proxymodel.HeaderLimit {
	own := map[*server]headerBuffers{}
	lowest := headerBuffers{proxymodel.MaxHeaderFields, proxymodel.MaxHeaderSize}
	for _, s := range t.socket.servers {
		own[s] = s.headerBuffers()
		lowest = headerBuffers{min(lowest.count, own[s].count), min(lowest.size, own[s].size)}
	}
	for s, b := range own {
		if b.size > lowest.size || (b.count > lowest.count && lowest.size < proxymodel.MaxHeaderSize) {
			cmp.Or(s.scope.last("large_client_header_buffers"), s.directive).st.Approximate(
				"the smallest buffers of all servers on the port apply; raise header_limit of the listener to accept larger headers")
		}
	}
	return proxymodel.NewHeaderLimit(lowest.size, lowest.count, proxymodel.MaxHeaderFields)
}

// headerBuffers translates large_client_header_buffers, and client_header_buffer_size for the buffer that nginx fills before those.
func (s *server) headerBuffers() headerBuffers {
	out := headerBuffers{4, 8 << 10}
	if d := s.take("large_client_header_buffers"); d != nil {
		count, err := strconv.Atoi(d.arg(0))
		validCount := err == nil && count > 0
		if size, ok := proxymodel.ParseSize(d.arg(1)); ok && validCount && size >= proxymodel.MinHeaderSize {
			out = headerBuffers{min(count, proxymodel.MaxHeaderFields), min(size, proxymodel.MaxHeaderSize)}
			if out.count*size > proxymodel.MaxHeaderSize {
				d.st.Differs(headerCeiling)
			}
		} else {
			s.close(d, errors.New("expected a number and a size of at least 256 bytes"))
		}
	}
	d := s.take("client_header_buffer_size")
	first, _ := proxymodel.ParseSize(cmp.Or(d.arg(0), "1k"))
	if first > proxymodel.MaxHeaderSize {
		d.st.Differs(headerCeiling)
		first = proxymodel.MaxHeaderSize
	}
	if first > out.size && first < proxymodel.MaxHeaderSize {
		cmp.Or(d, s.scope.last("large_client_header_buffers")).st.Approximate(
			"header_limit has buffers of one size, so it rejects some headers that nginx accepts")
	}
	switch {
	case first > out.size*out.count:
		return headerBuffers{1, first}
	case first >= out.size:
		out.count++
	}
	return out
}
