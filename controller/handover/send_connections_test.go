package handover

import (
	"context"
	"slices"
	"testing"
	"time"

	"github.com/drover-lb/drover/ipvs"
)

// table is a kernel with some connections.
type table struct {
	Syncer
	list []ipvs.Connection
}

func (t table) Connections(_ context.Context, f func(ipvs.Connection) error) error {
	for _, x := range t.list {
		if err := f(x); err != nil {
			return err
		}
	}
	return nil
}

// The expiry of a connection, compared with the newest one in the same state, shows how recent its last packet is. An adopted connection
// without packets has a longer expiry than those that are being opened, and must not hide them.
func TestRecent(t *testing.T) {
	k := table{list: []ipvs.Connection{
		{State: "SYN_RECV", Expires: 14 * time.Minute},
		{State: "SYN_RECV", Expires: 59 * time.Second},
		{State: "SYN_RECV", Expires: 50 * time.Second},
		{State: "ESTABLISHED", Expires: 899 * time.Second},
		{State: "ESTABLISHED", Expires: 890 * time.Second},
	}}
	var got []time.Duration
	err := recent(t.Context(), k, func(x *ipvs.Connection) { got = append(got, x.Expires) })
	if want := []time.Duration{59 * time.Second, 899 * time.Second}; err != nil || !slices.Equal(got, want) {
		t.Errorf("got %v, %v, want %v", got, err, want)
	}
}
