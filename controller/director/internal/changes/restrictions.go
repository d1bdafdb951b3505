package changes

import (
	"net/http"

	"github.com/drover-lb/drover/api/spec"
	"github.com/drover-lb/drover/internal/admin"
)

// rejectUnenforceable rejects a change that adds a restriction that would not apply. Those of the newest version may stay, so that drains
// and other edits keep working. A rollback only restores a stored version, whose restrictions are closed like those found at a start.
func (s *Sequencer) rejectUnenforceable(q *request, d *draft) error {
	if q.Rollback != "" || q.Drain != nil || d.shared.Warnings.Refusal() == nil {
		return nil
	}
	previous, err := s.store.Own(), error(nil)
	if head, stored := s.store.LogOf(q.Source).Head(); stored && q.Source != "" {
		previous, err = spec.ParseSource("", head.Content, nil)
	} else if stored {
		previous, err = s.store.Parse("", head.Content)
	}
	if err != nil {
		previous = new(spec.File)
	}
	if err := d.shared.Warnings.RefusalAfter(previous.Warnings); err != nil {
		return admin.Refuse(http.StatusBadRequest, "%v", err)
	}
	return nil
}
