package lease

import (
	"time"

	"github.com/drover-lb/drover/internal/host/boottime"
)

// Now returns the time of CLOCK_BOOTTIME.
func Now() time.Duration { return boottime.Now() }
