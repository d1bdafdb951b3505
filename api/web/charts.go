package web

import (
	"context"
	"encoding/json"
	"net/http"
	"time"

	"github.com/drover-lb/drover/api/web/trends"
)

// Charts describes the values that a daemon records for the charts of its page.
type Charts struct {
	Columns []trends.Column
	// Rows returns the current values by service, "" for the whole daemon. It is called every [trends.Step], or less often if it is slow.
	Rows func(ctx context.Context) (map[string]trends.Row, error)
	// Marks records new events that may explain a change; nil for none.
	Marks func(r *trends.Recorder)
}

// chartShare limits the time spent on recording: the pause after each call is at least chartShare times as long as the call.
// It is shorter if the charts would otherwise have gaps, but never less than minChartShare times as long.
const chartShare, minChartShare = 500, 100

// maxChartPause is the longest pause that leaves no gap in the charts.
const maxChartPause = 11 * trends.Step

// Record adds values to the charts that the daemon has determined for another purpose. That replaces the calls of [Charts].Rows for as long
// as the charts have no gap. Record does not block.
func (s *Site) Record(rows map[string]trends.Row) {
	select {
	case s.rows <- rows:
	default:
	}
}

// record fills the charts until ctx ends. It always runs, so that the charts have data when the page opens.
func (s *Site) record(ctx context.Context) {
	t := time.NewTimer(0)
	defer t.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case rows := <-s.rows:
			s.trends.Add(time.Now(), rows)
			s.recordMarks()
			t.Reset(maxChartPause)
			continue
		case <-t.C:
		}
		began := time.Now()
		reading, cancel := context.WithTimeout(ctx, trends.Step)
		rows, err := s.Charts.Rows(reading)
		cancel()
		if err != nil {
			rows = nil // a gap
		}
		s.trends.Add(time.Now(), rows)
		s.recordMarks()
		took := time.Since(began)
		t.Reset(max(trends.Step-took, min(chartShare*took, maxChartPause-took), minChartShare*took))
	}
}

func (s *Site) recordMarks() {
	if s.Charts.Marks != nil {
		s.Charts.Marks(s.trends)
	}
}

// recentSteps is the number of values in the small charts of a list.
const recentSteps = 30

// charts handles GET /charts?of=SERVICE&range=day. With recent=1, the response also has the latest values of all services.
func (s *Site) charts(w http.ResponseWriter, r *http.Request) {
	v, ok := s.trends.View(r.FormValue("of"), r.FormValue("range") == "day", time.Now())
	if !ok {
		http.Error(w, "no values have been recorded yet", http.StatusNotFound)
		return
	}
	out := struct {
		trends.View
		Recent map[string][]trends.Number `json:"recent,omitempty"`
	}{View: v}
	if r.FormValue("recent") != "" {
		out.Recent = s.trends.Recent(recentSteps)
	}
	w.Header().Set("Content-Type", "application/json")
	_ = json.NewEncoder(w).Encode(out)
}
