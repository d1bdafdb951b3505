package distconf

import (
	"slices"

	"github.com/drover-lb/drover/internal/conf"
)

// failover reads the keys that control which servers of a pool may replace a failed one. The checks must have been read.
func failover(r *conf.Reader, w *rawPool, p *Pool) {
	p.FailClosed = r.Bool(w.FailClosed, "fail_closed", slices.ContainsFunc(p.Checks, func(c Check) bool { return c.SelectsRole }))
	p.CloseWhenDown = r.Bool(w.CloseWhenDown, "close_when_down", false)
	p.MinServers = int(r.Int(w.MinServers, "min_servers", 0, 65535, 0))
	if p.FailClosed {
		requireChecks(r, w, w.FailClosed, "fail_closed")
	}
	if p.CloseWhenDown {
		requireChecks(r, w, w.CloseWhenDown, "close_when_down")
	}
}

// requireChecks reports an error if a key is set in a pool without health checks.
func requireChecks(r *conf.Reader, w *rawPool, v conf.Value, key string) {
	if v.Set && len(w.Checks.V) == 0 {
		r.Errorf(v.Pos, key, "requires health checks in the pool, such as checks: tcp")
	}
}

// checkTarget reads where the health checks of a pool probe one of its servers.
func checkTarget(r *conf.Reader, pool *rawPool, w *rawServer, s *Server) {
	s.CheckAddress = r.Addr(w.CheckAddress, "check_address")
	s.CheckPort = uint16(r.Int(w.CheckPort, "check_port", 1, 65535, 0))
	if a := s.CheckAddress; a.IsUnspecified() || a.IsMulticast() {
		r.Errorf(w.CheckAddress.Pos, "check_address", "%s is not the address of a host", a)
	}
	requireChecks(r, pool, w.CheckAddress, "check_address")
	requireChecks(r, pool, w.CheckPort, "check_port")
}
