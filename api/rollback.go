package api

import "github.com/drover-lb/drover/internal/admin"

// Rollback describes the body of a rollback to the exact content of a version, which is a [admin.Change] that needs no content.
type Rollback struct {
	admin.Change
	Content string `json:"content,omitempty" doc:"Ignored."`
}
