package page

import (
	"context"
	"math"
	"slices"
	"strings"

	"github.com/drover-lb/drover/api"
	"github.com/drover-lb/drover/api/web"
	"github.com/drover-lb/drover/api/web/trends"
	"github.com/drover-lb/drover/controller/server/apiserver"
	"github.com/drover-lb/drover/controller/server/siteview"
	"github.com/drover-lb/drover/internal/conf/notifyconf"
)

// markedKinds are the events shown in the charts: failovers, drains and changes by operators.
var markedKinds = []string{notifyconf.Role, notifyconf.Drain, notifyconf.Spec, notifyconf.Handover, notifyconf.Maintenance}

// charts describes the charts of a director's page. Every director records them for the whole cluster, so that they do not end with
// a failover.
func charts(d *apiserver.Server) *web.Charts {
	return &web.Charts{
		Columns: []trends.Column{
			{Name: "New connections", Unit: "/s", Kind: trends.Counter},
			{Name: "Connections", Kind: trends.Gauge},
			{Name: "Servers out of service", Kind: trends.Peak},
			{Name: "Slowest health check", Unit: "s", Kind: trends.Peak},
		},
		Rows: func(ctx context.Context) (map[string]trends.Row, error) {
			var rows map[string]trends.Row
			err := d.View.ObserveServices(ctx, newChartRows(func(all map[string]trends.Row) { rows = all }))
			return rows, err
		},
		Marks: func(r *trends.Recorder) {
			for _, x := range d.Events() {
				if slices.Contains(markedKinds, x.Kind) {
					r.Mark(x.Seq, trends.Mark{When: x.When, Kind: x.Kind, Text: x.Text})
				}
			}
		},
	}
}

// chartRows collects the values of each service, and the totals under "". A real server that is out of several services counts once.
type chartRows struct {
	rows                 map[string]trends.Row
	out                  map[string]bool   // names of real servers
	active               map[string]string // the active director of each service that needs one; "" if none is known
	connections, slowest float64
	done                 func(map[string]trends.Row)
}

// newChartRows returns an observer that calls done with the rows of all services.
func newChartRows(done func(map[string]trends.Row)) siteview.ServiceObserver {
	return &chartRows{rows: make(map[string]trends.Row), out: make(map[string]bool), active: make(map[string]string),
		slowest: math.NaN(), done: done}
}

// Add implements [siteview.ServiceObserver].
func (c *chartRows) Add(s *api.Service) {
	unserved, took := 0.0, math.NaN()
	for i := range s.Servers {
		r := &s.Servers[i]
		if api.ConditionOf(r).Faulty() {
			unserved++
			c.out[r.Name] = true
		}
		if r.LastCheck != nil {
			took = maxKnown(took, r.LastCheck.Took)
		}
	}
	current := float64(s.Counts.Active + s.Counts.Inactive)
	c.rows[s.Service] = trends.Row{Values: []float64{float64(s.Traffic.Connections), current, unserved, took}}
	if s.Active != "" || s.State == api.Standby {
		c.active[s.Service] = s.Active
	}
	c.connections += current
	c.slowest = maxKnown(c.slowest, took)
}

// maxKnown is like max, but ignores an argument that is NaN.
func maxKnown(a, b float64) float64 {
	if math.IsNaN(a) || b > a {
		return b
	}
	return a
}

// End implements [siteview.ServiceObserver]. Without the counters of its active director, the traffic of a service is unknown, and not 0.
func (c *chartRows) End(counted []string) {
	for service, active := range c.active {
		if !slices.Contains(counted, active) {
			values := c.rows[service].Values
			values[0], values[1], c.connections = math.NaN(), math.NaN(), math.NaN()
		}
	}
	total := []float64{0, c.connections, float64(len(c.out)), c.slowest}
	if len(c.rows) == 0 { // a director that has just started may not know its services yet
		total[0], total[1] = math.NaN(), math.NaN()
	}
	c.rows[""] = trends.Row{Values: total}
	basis := strings.Join(counted, ",")
	for name, row := range c.rows {
		row.Basis = basis
		c.rows[name] = row
	}
	c.done(c.rows)
}
