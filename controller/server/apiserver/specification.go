package apiserver

import (
	"cmp"
	"context"
	"errors"
	"net/http"

	"github.com/drover-lb/drover/api"
	"github.com/drover-lb/drover/cluster/replica"
	"github.com/drover-lb/drover/controller/director"
	"github.com/drover-lb/drover/controller/history"
	"github.com/drover-lb/drover/internal/admin"
)

// NotReplicatedError is the response to a change of a specification that is defined in a file.
func NotReplicatedError(path string) error {
	return admin.Refuse(http.StatusUnprocessableEntity, "VIPs and services are defined in this director's own file: edit %s, which is "+
		"reloaded when it changes (directors of a cluster replicate VIPs and services only if their files have neither)", path)
}

// documents reads the specification and its history as text.
type documents struct {
	spec *director.Specification
	path string // of the director's file
}

// Document returns the specification in force.
func (d documents) Document() *api.Document {
	current := d.spec
	if current.Replicated() {
		out := &api.Document{Replicated: true}
		if head, ok := current.Log().Head(); ok {
			out.Content, out.Version = string(head.Content), head.Change.String()
		}
		return out
	}
	written := &current.Written().Spec
	return &api.Document{Content: string(written.Format()), Path: d.path, Replicated: current.Editable(),
		Version: current.Named(current.Source().Version)}
}

// knownDocument returns the specification in force, once this director knows it.
func (d documents) knownDocument(ctx context.Context) (*api.Document, error) {
	err := d.spec.AwaitKnown(ctx)
	return d.Document(), err
}

// Change changes the replicated specification. If version is set, it restores that version from the history.
func (s *Server) Change(ctx context.Context, ch admin.Change, version string) (*admin.Changed, error) {
	if len(ch.Content) > api.MaxSpec {
		return nil, errLongSpec
	}
	out, err := s.director.Specification.Submit(ctx, "", ch, version)
	if errors.Is(err, director.ErrNotReplicated) {
		return nil, NotReplicatedError(s.Config)
	}
	return out, err
}

// History lists the versions of the specification, the newest first, without their content.
func (d documents) History(ctx context.Context) ([]api.Entry, error) {
	if !d.spec.Editable() {
		return nil, NotReplicatedError(d.path)
	}
	if err := d.spec.AwaitKnown(ctx); err != nil {
		return nil, err
	}
	return entriesOf(d.spec.Log()), nil
}

func entriesOf(l replica.Log) []api.Entry {
	out := []api.Entry{}
	for _, e := range l.List() {
		out = append(out, entryOf(e, l, false))
	}
	return out
}

// Version returns a version of the specification with its content.
func (d documents) Version(ctx context.Context, version string) (*api.Entry, error) {
	if !d.spec.Editable() {
		return nil, NotReplicatedError(d.path)
	}
	if err := d.spec.AwaitKnown(ctx); err != nil {
		return nil, err
	}
	return versionIn(d.spec.Log(), version)
}

func versionIn(l replica.Log, version string) (*api.Entry, error) {
	v, err := replica.ParseVersion(version)
	if err != nil {
		return nil, admin.Refuse(http.StatusBadRequest, "%v", err)
	}
	e, err := l.Get(v)
	if err != nil {
		return nil, admin.Refuse(http.StatusNotFound, "%v", err)
	}
	out := entryOf(e, l, true)
	return &out, nil
}

func entryOf(e replica.Entry, l replica.Log, content bool) api.Entry {
	note := history.ParseNote(e.What)
	out := api.Entry{Version: e.Change.String(), When: e.Time(), Who: e.Who, What: cmp.Or(note.Message, note.Summary), Node: e.Node,
		Summary: note.Summary, Reason: note.Reason(), Drain: history.IsDrain(e), Archived: l.Archived(e.Change)}
	if note.Summary != "" {
		out.Description = note.String()
	}
	outcome := l.Outcome(e.Change)
	out.Acked, out.Discarded = outcome == replica.Committed, outcome == replica.Discarded
	if !e.Parent.IsZero() {
		out.Parent = e.Parent.String()
	}
	if content {
		out.Content = string(e.Content)
	}
	return out
}
