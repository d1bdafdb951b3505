//test:heavy

package commands

import (
	"os"
	"testing"
)

// With DROVER_TEST_MAIN in its environment, the test binary runs as drover.
func TestMain(m *testing.M) {
	if os.Getenv("DROVER_TEST_MAIN") != "" {
		Main()
	}
	os.Exit(m.Run())
}
