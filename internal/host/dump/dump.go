// Package dump lists kernel objects, and repeats the listing if a change interrupted it.
package dump

import (
	"errors"

	"github.com/vishvananda/netlink"
)

// tries limits how often a listing is repeated.
const tries = 20

// All returns the result of list. While the kernel reports that a change interrupted the listing
// (NLM_F_DUMP_INTR), so that entries may be missing, All repeats it, up to twenty times. If every listing was interrupted, the error is
// [netlink.ErrDumpInterrupted], and the last list is returned with it.
func All[T any](list func() ([]T, error)) (out []T, err error) {
	for range tries {
		if out, err = list(); !errors.Is(err, netlink.ErrDumpInterrupted) {
			break
		}
	}
	return out, err
}
