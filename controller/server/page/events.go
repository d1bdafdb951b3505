package page

import (
	"context"
	"slices"
	"time"

	"github.com/drover-lb/drover/api/routes"
	"github.com/drover-lb/drover/api/web"
	"github.com/drover-lb/drover/internal/admin"
)

const shownEvents = 200

// eventList is the part of the page with the latest events. It only encodes them after a change. Only one goroutine may use it.
type eventList struct {
	after func(seq uint64) []admin.Event // does not wait

	shown   []admin.Event
	encoded web.Encoded
	last    admin.Event // the newest in encoded, with its time as it was shown
}

// get implements [web.Part].Get.
func (l *eventList) get(context.Context) (any, error) {
	l.shown = append(l.shown, l.after(l.last.Seq)...)
	if len(l.shown) == 0 {
		return web.Encoded("[]"), nil
	}
	if len(l.shown) > shownEvents {
		l.shown = slices.Clone(l.shown[len(l.shown)-shownEvents:])
	}
	last := routes.AdjustTimes(l.shown[len(l.shown)-1]).(admin.Event)
	if clockStepped := last.When.Sub(l.last.When.Round(0)).Abs() > time.Second; clockStepped || last.Seq != l.last.Seq {
		l.encoded, l.last = appendJSON(nil, routes.AdjustTimes(l.shown)), last
	}
	return l.encoded, nil
}
