package changes

import (
	"net/http"

	"github.com/drover-lb/drover/controller/director/internal/keygate"
	"github.com/drover-lb/drover/internal/admin"
)

// rejectNewKeys rejects a change that introduces a key which another node may not support.
func (s *Sequencer) rejectNewKeys(q *request, d *draft) error {
	head, _ := s.store.LogOf(q.Source).Head()
	first := s.store.Replica().Log().Len() == 0
	err := s.o.Keys.Check(keygate.Change{Before: head.Content, After: d.content, Force: q.Change.Force, First: first})
	switch {
	case err == nil:
		return nil
	case q.Source != "":
		return admin.Refuse(http.StatusBadRequest, "source %s: %v", q.Source, err)
	}
	return admin.Refuse(http.StatusBadRequest, "the specification: %v", err)
}
