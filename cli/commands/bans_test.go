package commands

import (
	"encoding/json"
	"net/http"
	"net/http/httptest"
	"testing"

	"github.com/drover-lb/drover/api"
)

func TestLengthOfABan(t *testing.T) {
	var got api.BanRequest
	director := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		_ = json.NewDecoder(r.Body).Decode(&got)
		_, _ = w.Write([]byte("{}"))
	}))
	defer director.Close()
	const rejected = 0
	for text, want := range map[string]int64{"90m": 5400, "7d": 604800, "3650d": 315360000, "1500ms": 2,
		"3651d": rejected, "0d": rejected, "-1h": rejected, "500ms": rejected, "60": rejected, "": rejected} {
		got = api.BanRequest{}
		status, _, errs := drover(t.Context(), "", "ban", "--director", director.URL, "--for", text, "203.0.113.7")
		if got.Seconds != want || (status == 2) != (want == rejected) {
			t.Errorf("--for %q: %d s, exit status %d, %s; want %d s", text, got.Seconds, status, errs, want)
		}
	}
}
