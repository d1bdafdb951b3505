package api

// Rollback describes the body of a rollback, which is a [Change] that needs no content.
type Rollback struct {
	Change
	Content string `json:"content,omitempty" doc:"Ignored."`
}
