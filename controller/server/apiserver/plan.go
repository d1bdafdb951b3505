package apiserver

import (
	"context"
	"encoding/json"
	"net/http"

	"github.com/drover-lb/drover/api"
	"github.com/drover-lb/drover/api/spec"
	"github.com/drover-lb/drover/controller/plan"
	"github.com/drover-lb/drover/internal/admin"
)

// planFor returns the changes that this director would make to the current kernel table if next were in force. next has the members of pools.
func (s *Server) planFor(ctx context.Context, next *spec.Spec, ownership spec.Ownership) (plan.Plan, error) {
	listed, err := s.View.Table(ctx)
	if err != nil {
		return plan.Plan{}, err
	}
	st, err := s.director.Controller.Status(ctx)
	if err != nil {
		return plan.Plan{}, err
	}
	return st.Plan(next, plan.StateOf(listed), ownership), nil
}

// plan returns the changes that a specification would make to the table of this director.
func (s *Server) plan(ctx context.Context, in api.Plan) (*api.Planned, error) {
	if err := s.director.Specification.AwaitKnown(ctx); err != nil && in.Replicated {
		return nil, err
	}
	old, _ := s.View.Specifications()
	next := old
	if !in.Replicated {
		f, err := spec.ParseSpec("the file", []byte(in.Content))
		if err != nil {
			return nil, admin.Refuse(http.StatusBadRequest, "%v", err)
		}
		next = s.director.Specification.WithSources(&f.Spec)
	}
	p, err := s.planFor(ctx, new(s.director.Members.With(next)), spec.Ownership(in.Ownership))
	if err != nil {
		return nil, err
	}
	p.Beside = spec.Compare(old, next)
	out := &api.Planned{Text: p.Text()}
	out.Plan, err = json.Marshal(p)
	return out, err
}

// DryRun implements [director.DryRun].
func (s *Server) DryRun(ctx context.Context, next *spec.Spec) (json.RawMessage, error) {
	old, _ := s.View.Specifications()
	p, err := s.planFor(ctx, new(s.director.Members.With(next)), s.director.Specification.Own().Director.Ownership)
	if err != nil {
		return nil, err
	}
	p.Strangers, p.Beside = nil, spec.Compare(old, next)
	return json.Marshal(p.Text())
}

// diff returns the differences between this director's kernel and the specification.
func (s *Server) diff(ctx context.Context) (*api.Diff, error) {
	if err := s.director.Specification.AwaitKnown(ctx); err != nil {
		return nil, err
	}
	_, full := s.View.Specifications()
	p, err := s.planFor(ctx, full, s.director.Specification.Own().Director.Ownership)
	if err != nil {
		return nil, err
	}
	out := &api.Diff{Plan: p.String(), Summary: p.Summary(), Equal: len(p.Ops) == 0, File: s.Config,
		Edits: s.director.Specification.FileDifferences()}
	for _, k := range p.Strangers {
		out.Strangers = append(out.Strangers, k.String())
	}
	return out, nil
}
