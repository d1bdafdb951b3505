package status

import (
	"fmt"

	"github.com/drover-lb/drover/api"
	"github.com/drover-lb/drover/cli/output"
	"github.com/drover-lb/drover/internal/directreturn"
)

// directReturnNotes returns a line for each pool with direct return, and one for each reason why it has relayed connections.
func directReturnNotes(pools []api.DirectReturn) (lines []string) {
	for _, d := range pools {
		total := d.Direct
		for _, n := range d.Relayed {
			total += n
		}
		lines = append(lines, fmt.Sprintf("%s: direct return for %d of %d connections, %d open", d.Pool, d.Direct, total, d.Open))
		for _, why := range output.SortedKeys(d.Relayed) {
			lines = append(lines, fmt.Sprintf("  %d relayed (%s): %s", d.Relayed[why], why, directreturn.Describe(why)))
		}
	}
	return lines
}
