package spec

import "github.com/drover-lb/drover/internal/conf"

// backup reads whether a real server or a member is a backup server.
func (s *serviceReader) backup(r *conf.Reader, v conf.Value) bool {
	backup := r.Bool(v, "backup", false)
	if backup && len(s.raw.Checks.V) == 0 {
		r.Errorf(v.Pos, "backup", "requires checks in the service, which decide when the other servers have failed: add checks: tcp")
	}
	return backup
}
