package doctor

import (
	"fmt"
	"slices"

	"github.com/drover-lb/drover/api/spec"
)

func literalBackslashes(f *Facts) (out []Finding) {
	for _, s := range f.services() {
		if slices.ContainsFunc(s.Checks, func(c spec.Check) bool { return c.SendsBackslash() }) {
			out = append(out, Finding{What: fmt.Sprintf("the udp check of service %q has a backslash in send, and sends it literally", s.Name),
				Breaks:  "servers that expect other bytes do not reply, and are marked down",
				Command: `drover checks  # write the check with steps: [{send: ..., expect: ...}], where \xHH is a byte and \\ a backslash`})
		}
	}
	return out
}
