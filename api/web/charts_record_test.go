package web

import (
	"context"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/drover-lb/drover/api/web/trends"
)

// Values that the daemon passes replace the calls of Rows, which resume before the charts have a gap.
func TestRecordReplacesRows(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var calls atomic.Int64
		row := func(v float64) map[string]trends.Row { return map[string]trends.Row{"": {Values: []float64{v}}} }
		rows := func(context.Context) (map[string]trends.Row, error) {
			calls.Add(1)
			return row(1), nil
		}
		s := New(Options{Charts: &Charts{Columns: []trends.Column{{Kind: trends.Gauge}}, Rows: rows}})
		go s.record(t.Context())
		time.Sleep(time.Second)
		for range 3 {
			s.Record(row(2))
			time.Sleep(time.Minute)
		}
		if n := calls.Load(); n != 1 {
			t.Errorf("%d calls of Rows, want only the first", n)
		}
		time.Sleep(2 * time.Minute)
		v, _ := s.trends.View("", false, time.Now())
		sum := map[trends.Number]int{}
		for _, x := range v.Values[0] {
			sum[x]++
		}
		if len(sum) != 2 || sum[2] != 12 || sum[1] < 12 {
			t.Errorf("got %v", v.Values[0])
		}
	})
}
