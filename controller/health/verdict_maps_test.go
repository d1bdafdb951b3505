package health

import (
	"reflect"
	"testing"

	"github.com/drover-lb/drover/ipvs"
)

func TestServicesShareEqualVerdicts(t *testing.T) {
	for _, row := range []struct {
		name          string
		first, second Verdict
		shared        bool
	}{
		{"equal", Verdict{State: Up}, Verdict{State: Up}, true},
		{"another weight", Verdict{State: Up}, Verdict{State: Up, Weight: 2}, false},
		{"down, which is modified later", Verdict{State: Down}, Verdict{State: Down}, false},
	} {
		var m verdictMaps
		m.add(ipvs.DestKey{}, &row.first)
		a := m.finish()
		m.add(ipvs.DestKey{}, &row.second)
		b := m.finish()
		shared := reflect.ValueOf(a).Pointer() == reflect.ValueOf(b).Pointer()
		if shared != row.shared || a[ipvs.DestKey{}] != row.first || b[ipvs.DestKey{}] != row.second {
			t.Errorf("%s: shared is %t, with %v and %v", row.name, shared, a, b)
		}
	}
}
