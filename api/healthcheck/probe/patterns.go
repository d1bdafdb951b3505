package probe

import (
	"regexp"
	"sync"
)

// maxPatterns limits the number of compiled expressions that are kept. Removed checks count until it is reached.
const maxPatterns = 4096

// patterns has compiled regular expressions by their text. Compiling one takes as long as the rest of a check.
var patterns = struct {
	sync.Mutex
	compiled map[string]*regexp.Regexp
}{compiled: make(map[string]*regexp.Regexp)}

// compile is like [regexp.Compile], but reuses the result.
func compile(expr string) (*regexp.Regexp, error) {
	patterns.Lock()
	defer patterns.Unlock()
	if re := patterns.compiled[expr]; re != nil {
		return re, nil
	}
	re, err := regexp.Compile(expr)
	if err != nil {
		return nil, err
	}
	if len(patterns.compiled) == maxPatterns {
		clear(patterns.compiled)
	}
	patterns.compiled[expr] = re
	return re, nil
}
