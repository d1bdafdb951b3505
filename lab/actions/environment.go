package actions

import (
	"os"
	"strings"
)

// guestEnvironment returns the environment variables that the lab inherits: Go's and Drover's own settings.
func guestEnvironment() []string {
	var out []string
	for _, kv := range os.Environ() {
		if strings.HasPrefix(kv, "GO") || strings.HasPrefix(kv, "DROVER_") && !strings.HasPrefix(kv, "DROVER_UML") {
			out = append(out, kv)
		}
	}
	return out
}
