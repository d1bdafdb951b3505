//test:soak-distributor-race
//test:first

package proxy

import (
	"flag"
	"os"
	"runtime"
	"testing"
)

// Most tests wait for timeouts, and run in parallel. The others measure the whole process, need much CPU time, must
// beat a short timeout, or use http.DefaultTransport, whose idle connections any httptest.Server closes.
func TestMain(m *testing.M) {
	flag.Parse()
	defaults := map[string]string{"test.parallel": "8"}
	if testing.Short() {
		defaults["connections"], defaults["torture-requests"] = "50", "160"
	}
	flag.Visit(func(f *flag.Flag) { delete(defaults, f.Name) })
	for name, value := range defaults {
		if err := flag.Set(name, value); err != nil {
			panic(err)
		}
	}
	runtime.GOMAXPROCS(max(runtime.GOMAXPROCS(0), 24)) // each event loop occupies a slot of the scheduler
	os.Exit(m.Run())
}

// amount returns full, or short with the flag -short.
func amount(full, short int) int {
	if testing.Short() {
		return short
	}
	return full
}
