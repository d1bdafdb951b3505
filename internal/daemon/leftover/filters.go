// Package leftover implements --remove-filters. It is apart from package daemon so that daemons without BPF do not link its library.
package leftover

import (
	"fmt"

	"github.com/urfave/cli/v2"

	"github.com/drover-lb/drover/internal/daemon/process"
	"github.com/drover-lb/drover/internal/host/tcfilter"
)

// RemoveFiltersFlag is the option of daemons that attach BPF filters. [RemoveFilters] implements it.
const RemoveFiltersFlag = "remove-filters"

// RemoveFilters removes the filters that a killed daemon has left. It fails while the daemon holds its lock, name in dir.
func RemoveFilters(c *cli.Context, dir, name string, filters ...tcfilter.Filter) error {
	unlock, err := process.Lock(dir, name)
	if err != nil {
		return err
	}
	defer unlock()
	interfaces, err := tcfilter.Remove(filters...)
	for _, n := range interfaces {
		_, _ = fmt.Fprintln(c.App.Writer, "removed the filters from", n)
	}
	if len(interfaces) == 0 && err == nil {
		_, err = fmt.Fprintln(c.App.Writer, "no interface has a filter of", c.App.Name)
	}
	return err
}
