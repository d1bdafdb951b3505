package apiconn

import "fmt"

// NoResponseError is returned if no daemon responded. A change has not been made.
type NoResponseError struct {
	Err    error
	Where  string // path or URL
	Daemon string // that was expected there
}

func (e *NoResponseError) Error() string { return e.Err.Error() }
func (e *NoResponseError) Unwrap() error { return e.Err }

// UnknownOutcomeError is returned if a change may have been made, but its response is missing.
type UnknownOutcomeError struct{ Err error }

func (e *UnknownOutcomeError) Error() string {
	return fmt.Sprintf("it is unknown whether the change was made: %v", e.Err)
}
func (e *UnknownOutcomeError) Unwrap() error { return e.Err }

// Outcomes of a change that has failed.
const (
	NotMade = "not made"
	Unknown = "unknown"
)

// ResponseError is a response with a status other than 2xx.
type ResponseError struct {
	Status  int    `json:"-"`
	Body    []byte `json:"-"`
	Text    string `json:"error"`
	Code    string `json:"code"`
	Outcome string `json:"outcome"`

	// foreign is set if the response does not have the format of the API: it is from a proxy, or from a release without the route.
	foreign bool
}

func (e *ResponseError) Error() string { return e.Text }
