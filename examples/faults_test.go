//go:build lab

package examples

import (
	"encoding/json"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/drover-lb/drover/internal/testutil/filetest"
)

// If two hosts hold the VIP at the same time, the lab detects that and measures the duration. A host that is unreachable, or that has the VIP with ARP
// suppressed, does not count as a second holder.
func TestTwoHoldersFail(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	out, status := labRun(t, nil, "--out", dir, "testdata/two-holders")
	if status != 1 {
		t.Errorf("exit status %d, want 1\n%s", status, out)
	}
	for _, want := range []string{
		"ok    10.0.0.100: answered by several for at most 0ms, on several hosts for at most 0ms, only by d1 since apart: ",
		"FAIL  10.0.0.100: answered by several for at most 0ms since both: ",
		"FAIL  10.0.0.100: on several hosts for at most 100ms since both: ",
		"FAIL  10.0.0.100: only by d1 since both: ",
		"FAIL  client/arp: answered by anyone, by several at most 0 times since both: ",
		"ok    10.0.0.100: answered by several for at most 0ms since quiet: ",
		"FAIL  10.0.0.100: on several hosts for at most 0ms since quiet: ",
		"ok    10.0.0.100: answered by several for at most 0ms, on several hosts for at most 0ms, only by d1, d2 since handover: ",
		"FAIL  10.0.0.100: unanswered for at most 200ms since handover: ",
		"FAILED: 4 of 10 expectations held",
	} {
		if !strings.Contains(out, want) {
			t.Errorf("the account lacks %q:\n%s", want, out)
		}
	}
	var rep struct {
		Faults []struct {
			Fault   string
			Holders struct {
				Overlap        time.Duration
				AddressOverlap time.Duration `json:"address_overlap"`
			}
		}
	}
	if err := json.Unmarshal([]byte(filetest.Read(t, filepath.Join(dir, "two-holders", "report.json"))), &rep); err != nil {
		t.Fatal(err)
	}
	// Both hold it for slightly more than 500 ms; delayed requests and replies account for less than half of that.
	if len(rep.Faults) != 1 || rep.Faults[0].Holders.Overlap < 250*time.Millisecond || rep.Faults[0].Holders.AddressOverlap < 500*time.Millisecond {
		t.Errorf("measured %+v, want an overlap of about 500 ms", rep.Faults)
	}
}
