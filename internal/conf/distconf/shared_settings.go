package distconf

import (
	"time"

	"github.com/drover-lb/drover/internal/conf"
)

// In a specification, timeouts also has the keys for the kernels of directors, and distributor only has the access log.
type (
	rawSharedTimeouts struct {
		Request   conf.Value `yaml:"request"`
		KeepAlive conf.Value `yaml:"keep_alive"`
		Client    conf.Value `yaml:"client"`
		Tunnel    conf.Value `yaml:"tunnel"`
		Drain     conf.Value `yaml:"drain"`
		Upgrade   conf.Value `yaml:"upgrade"`
		TCP       conf.Value `yaml:"tcp"`
		TCPFin    conf.Value `yaml:"tcp_fin"`
		UDP       conf.Value `yaml:"udp"`
	}

	rawSharedDistributor struct {
		AccessLog conf.At[rawAccessLog] `yaml:"access_log"`
	}
)

// explicitSettings records which settings a file has, as opposed to defaults.
type explicitSettings struct {
	timeouts  [6]bool // in the order of [Timeouts.fields]
	accessLog bool
}

func (t *Timeouts) fields() [6]*time.Duration {
	return [...]*time.Duration{&t.Request, &t.KeepAlive, &t.Client, &t.Tunnel, &t.Drain, &t.Upgrade}
}

func explicitIn(raw *rawFile) explicitSettings {
	t := &raw.Timeouts
	return explicitSettings{
		timeouts:  [...]bool{t.Request.Set, t.KeepAlive.Set, t.Client.Set, t.Tunnel.Set, t.Drain.Set, t.Upgrade.Set},
		accessLog: raw.Distributor.AccessLog.Set,
	}
}

// sharedSettings reads the timeouts and the access log of a specification.
func (rd *reader) sharedSettings(raw *rawShared) {
	t, log := &raw.timeouts.V, &raw.distributor.V.AccessLog
	raw.Timeouts = rawTimeouts{t.Request, t.KeepAlive, t.Client, t.Tunnel, t.Drain, t.Upgrade}
	raw.Distributor.AccessLog = *log
	rd.file.explicit = explicitIn(&raw.rawFile)
	rd.timeouts(&raw.Timeouts)
	r := rd.In("distributor").In("access_log")
	rd.accessLog(r, log)
	if path := log.V.Path; path.Text != "" && path.Text != "-" { // a specification must not write to the files of a host
		r.Errorf(path.Pos, "path", `must be "-" (standard output) in a specification: name a log file in the distributor's own file`)
	}
}

// inherit copies the settings that shared has and f lacks.
func (f *File) inherit(shared *File) {
	from, to := shared.Timeouts.fields(), f.Timeouts.fields()
	for i, set := range shared.explicit.timeouts {
		if set && !f.explicit.timeouts[i] {
			*to[i] = *from[i]
		}
	}
	f.Timeouts.ClientSet = f.Timeouts.ClientSet || shared.Timeouts.ClientSet
	if shared.explicit.accessLog && !f.explicit.accessLog {
		f.Distributor.AccessLog, f.Distributor.LogFormat = shared.Distributor.AccessLog, shared.Distributor.LogFormat
	}
}

// AccessLogPath returns where the lines of the access log go if there are any: the specification may enable it for standard output.
func (f *File) AccessLogPath() string {
	if f.Replicated && !f.explicit.accessLog {
		return "-"
	}
	return f.Distributor.AccessLog
}
