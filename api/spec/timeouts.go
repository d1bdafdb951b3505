package spec

import (
	"strings"
	"time"

	"github.com/drover-lb/drover/internal/conf"
	"github.com/drover-lb/drover/ipvs"
)

// MaxTimeout is the maximum of each timeout.
const MaxTimeout = 31 * 24 * time.Hour

type rawTimeouts struct {
	TCP    conf.Value `yaml:"tcp"`
	TCPFin conf.Value `yaml:"tcp_fin"`
	UDP    conf.Value `yaml:"udp"`

	// For distributors:
	Request   conf.Value `yaml:"request"`
	KeepAlive conf.Value `yaml:"keep_alive"`
	Client    conf.Value `yaml:"client"`
	Tunnel    conf.Value `yaml:"tunnel"`
	Drain     conf.Value `yaml:"drain"`
	Upgrade   conf.Value `yaml:"upgrade"`
}

func (rd *reader) timeouts(raw *rawFile) {
	r, w := rd.In("timeouts"), &raw.Timeouts.V
	seconds := func(v conf.Value, field string) time.Duration {
		d := r.Duration(v, field, time.Second, MaxTimeout, 0)
		if d%time.Second != 0 {
			r.Errorf(v.Pos, field, "%s must be whole seconds", v.Text)
		}
		return d
	}
	rd.file.Spec.Timeouts = ipvs.Timeouts{TCP: seconds(w.TCP, "tcp"), TCPFin: seconds(w.TCPFin, "tcp_fin"), UDP: seconds(w.UDP, "udp")}
}

// FormatTimeouts returns the value of the key timeouts; "" if none is set.
func FormatTimeouts(t ipvs.Timeouts) string {
	var out []string
	for _, x := range []struct {
		key string
		d   time.Duration
	}{{"tcp", t.TCP}, {"tcp_fin", t.TCPFin}, {"udp", t.UDP}} {
		if x.d != 0 {
			out = append(out, x.key+": "+conf.FormatDuration(x.d))
		}
	}
	if out == nil {
		return ""
	}
	return "{" + strings.Join(out, ", ") + "}"
}
