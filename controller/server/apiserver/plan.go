package apiserver

import (
	"context"
	"encoding/json"
	"net/http"

	"github.com/drover-lb/drover/api"
	"github.com/drover-lb/drover/api/spec"
	"github.com/drover-lb/drover/internal/admin"
)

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
	p, err := s.director.Planner.Plan(ctx, next, spec.Ownership(in.Ownership))
	if err != nil {
		return nil, err
	}
	p.Beside = spec.Compare(old, next)
	out := &api.Planned{Text: p.Text()}
	out.Plan, err = json.Marshal(p)
	return out, err
}

// diff returns the differences between this director's kernel and the specification.
func (s *Server) diff(ctx context.Context) (*api.Diff, error) {
	if err := s.director.Specification.AwaitKnown(ctx); err != nil {
		return nil, err
	}
	f, _ := s.director.Specification.InForce()
	p, err := s.director.Planner.Plan(ctx, &f.Spec, s.director.Specification.Own().Director.Ownership)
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
