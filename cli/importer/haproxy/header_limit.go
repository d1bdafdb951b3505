package haproxy

import (
	"errors"

	"github.com/drover-lb/drover/cli/importer/proxymodel"
)

// Upper bounds for the bytes that a header needs in HAProxy's buffer in addition to its HTTP/1.1 form.
const headerOverhead, fieldOverhead = 112, 4

// headerLimit translates the settings in global that limit the header of a request.
func headerLimit(global *reader) proxymodel.HeaderLimit {
	number := func(keyword string, byDefault, limit int) int {
		l := global.take(keyword)
		if l == nil {
			return byDefault
		}
		n, ok := proxymodel.ParseSize(l.word(1))
		if !ok || l.err != nil {
			global.fail(l, errors.New("expected a number that is known during the import"))
			return byDefault
		}
		if n > limit {
			l.st.Differs("a header can have at most 64 KiB and 256 fields")
		}
		return n
	}
	size := number("tune.bufsize", 16<<10, proxymodel.MaxHeaderSize)
	size -= min(number("tune.maxrewrite", 1<<10, proxymodel.MaxHeaderSize), size/2)
	fields := min(max(number("tune.http.maxhdr", 101, proxymodel.MaxHeaderFields)-1, 1), proxymodel.MaxHeaderFields) // one entry marks the end
	return proxymodel.NewHeaderLimit(max(size-headerOverhead-fields*fieldOverhead, proxymodel.MinHeaderSize), 1, fields)
}
