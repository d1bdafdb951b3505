// Package polltest waits for conditions in tests that nothing signals.
package polltest

import (
	"testing"
	"time"
)

// limit is long, as tests also run on busy machines.
const limit = time.Minute

// Until waits until a condition holds. If it does not within a minute, the test fails with its description.
func Until(t testing.TB, condition string, holds func() bool) {
	t.Helper()
	for end := time.Now().Add(limit); !holds(); time.Sleep(10 * time.Millisecond) {
		if time.Now().After(end) {
			t.Fatalf("not within %s: %s", limit, condition)
		}
	}
}
