//test:heavy

package main

import (
	"os"
	"testing"
)

// With DROVER_TEST_MAIN in its environment, the test binary runs as drover.
func TestMain(m *testing.M) {
	if os.Getenv("DROVER_TEST_MAIN") != "" {
		main()
	}
	os.Exit(m.Run())
}
