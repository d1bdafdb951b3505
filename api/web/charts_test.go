package web

import (
	"cmp"
	"context"
	"encoding/json"
	"io"
	"net/http"
	"net/netip"
	"testing"
	"time"

	"github.com/drover-lb/drover/api/web/trends"
	"github.com/drover-lb/drover/internal/conf/httpconf"
	"github.com/drover-lb/drover/internal/testutil/nettest"
)

// Values are available as soon as the page opens, even if it was never open before.
func TestChartsAreRecordedWithoutViewers(t *testing.T) {
	recorded := make(chan struct{}, 1)
	s := New(Options{Kind: "director", Charts: &Charts{
		Columns: []trends.Column{{Name: "Connections", Kind: trends.Gauge}},
		Rows: func(context.Context) (map[string]trends.Row, error) {
			return map[string]trends.Row{"": {Values: []float64{7}}, "web": {Values: []float64{3}}}, nil
		},
		Marks: func(r *trends.Recorder) {
			r.Mark(1, trends.Mark{When: time.Now(), Kind: "role", Text: "active"})
			recorded <- struct{}{}
		},
	}})
	a := nettest.Free(t)
	run(t, s, httpconf.Options{Written: true, Listen: []netip.AddrPort{a}})
	<-recorded
	for path, want := range map[string]string{"": "[[7]] null", "?of=web&range=day": "[[3]] null", "?recent=1": `[[7]] {"web":[3]}`} {
		res, err := http.Get("http://" + a.String() + "/charts" + path)
		if err != nil {
			t.Fatal(err)
		}
		b, err := io.ReadAll(res.Body)
		res.Body.Close()
		var v struct {
			Values, Recent json.RawMessage
			Marks          []trends.Mark
		}
		if err != nil || json.Unmarshal(b, &v) != nil || string(v.Values)+" "+cmp.Or(string(v.Recent), "null") != want || len(v.Marks) != 1 {
			t.Errorf("%s: %s %s, %v", path, res.Status, b, err)
		}
	}
	res, err := http.Get("http://" + a.String() + "/charts?of=none")
	if err != nil || res.StatusCode != http.StatusNotFound {
		t.Errorf("an unknown service: %v, %v", res, err)
	} else {
		res.Body.Close()
	}
}
