package page

import (
	"context"
	"encoding/json"
	"slices"
	"strconv"
	"time"

	"github.com/drover-lb/drover/api"
	"github.com/drover-lb/drover/api/routes"
	"github.com/drover-lb/drover/api/web"
	"github.com/drover-lb/drover/controller/server/siteview"
)

// serviceList is the part of the page with the services. It has the keys of [api.Services], but only those that the page shows. Real
// servers are encoded without reflection, which would be most of the cost of an open page. Only one goroutine may use a serviceList.
type serviceList struct {
	poller *siteview.Poller
	size   int // of the last list, in bytes
}

// get implements [web.Part].Get.
func (l *serviceList) get(ctx context.Context) (any, error) {
	b := make([]byte, 0, l.size+l.size/16)
	b = append(b, `{"services":[`...)
	head, err := l.poller.Services(ctx, func(svc *api.Service) {
		b = append(appendService(b, routes.AdjustTimes(svc).(*api.Service)), ',')
	})
	if err != nil {
		return nil, err
	}
	b = appendJSON(append(closeList(b), `,"when":`...), routes.AdjustTimes(head.When))
	b = appendJSON(append(b, `,"counted":`...), head.Counted)
	b = appendJSON(append(b, `,"missing":`...), head.Missing)
	l.size = len(b) + 1
	return web.Encoded(append(b, '}')), nil
}

func appendService(b []byte, svc *api.Service) []byte {
	b = appendJSON(b, struct {
		*api.Service
		Omitted *struct{} `json:"servers,omitempty"`
	}{Service: svc})
	b = append(b[:len(b)-1], `,"servers":[`...) // the object always has a field
	for i := range svc.Servers {
		b = append(appendServer(b, &svc.Servers[i]), ',')
	}
	return append(closeList(b), '}')
}

// closeList ends a list in which each element is followed by a comma.
func closeList(b []byte) []byte {
	if b[len(b)-1] == ',' {
		b = b[:len(b)-1]
	}
	return append(b, ']')
}

func appendServer(b []byte, d *api.Server) []byte {
	b = appendNumber(b, `{"weight":`, uint64(d.Weight))
	b = appendText(b, `,"name":`, d.Name)
	b = appendText(b, `,"server":`, d.Server)
	b = appendText(b, `,"state":`, d.State)
	b = appendText(b, `,"condition":`, string(d.Condition))
	b = appendText(b, `,"health":`, d.Health)
	b = appendText(b, `,"failure":`, d.Failure)
	b = appendNumber(b, `,"counts":{"active":`, d.Counts.Active)
	b = appendNumber(b, `,"inactive":`, d.Counts.Inactive)
	b = append(appendNumber(b, `},"traffic":{"connections":`, d.Traffic.Connections), '}')
	if since := d.ConditionSince(); since != nil { // the page shows the condition, and not the state
		b = appendTime(b, `,"since":`, *since)
	}
	if d.Drain != nil {
		b = appendJSON(append(b, `,"drain":`...), d.Drain)
	}
	if len(d.Reasons) > 0 {
		b = appendJSON(append(b, `,"reasons":`...), d.Reasons)
	}
	if c := d.LastCheck; c != nil {
		b = appendTime(b, `,"last_check":{"when":`, c.When)
		b = strconv.AppendFloat(append(b, `,"took_seconds":`...), c.Took, 'g', -1, 64)
		b = appendText(b, `,"type":`, c.Type)
		b = appendText(b, `,"reply":`, c.Reply)
		b = appendText(b, `,"error":`, c.Error)
		b = append(appendNumber(b, `,"times_down":`, uint64(c.Failures)), '}')
	}
	return append(b, '}')
}

func appendNumber(b []byte, prefix string, n uint64) []byte {
	return strconv.AppendUint(append(b, prefix...), n, 10)
}

func appendTime(b []byte, prefix string, t time.Time) []byte {
	b = append(append(b, prefix...), '"')
	return append(t.AppendFormat(b, time.RFC3339Nano), '"')
}

// appendText appends nothing for an empty text.
func appendText(b []byte, prefix, text string) []byte {
	if text == "" {
		return b
	}
	b = append(b, prefix...)
	if slices.ContainsFunc([]byte(text), needsEscape) {
		return appendJSON(b, text)
	}
	return append(append(append(b, '"'), text...), '"')
}

func needsEscape(c byte) bool {
	printable := c >= ' ' && c <= '~'
	return !printable || c == '"' || c == '\\'
}

func appendJSON(b []byte, v any) []byte {
	encoded, _ := json.Marshal(v) // the values of the API always encode
	return append(b, encoded...)
}
